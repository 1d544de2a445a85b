- name: Copy the package
  ansible.builtin.copy:
    src: "{{ murakumo_package }}"
    dest: "/root/{{ murakumo_package | basename }}"
    mode: "0644"
  when: murakumo_package is search('/')

- name: Install the package from the file, with apt
  ansible.builtin.apt:
    deb: "/root/{{ murakumo_package | basename }}"
  when: murakumo_package is search('/.*deb$')

- name: Install the package
  ansible.builtin.package:
    name: "{{ (murakumo_package is search('/')) | ternary('/root/' + (murakumo_package | basename), murakumo_package) }}"
  when: murakumo_package is not search('/.*deb$')

- name: Write the key
  ansible.builtin.copy:
    content: "{{ murakumo_key }}\n"
    dest: /etc/murakumo.key
    mode: "0600"
  no_log: true
  notify: Reload Murakumo

- name: Write the settings that all hosts share
  ansible.builtin.copy:
    content: "{{ murakumo_config | to_nice_yaml(sort_keys=false) }}"
    dest: /etc/murakumo.d/cluster.yml
    mode: "0600" # it may have passwords
    backup: true
  diff: false
  register: murakumo_settings
  notify: Reload Murakumo

# It writes the rest, which depends on the address and on the DNS server of the host.
- name: Configure this host
  ansible.builtin.command:
    cmd: murakumo init --host {{ murakumo_address }}
    creates: /etc/murakumo.yml

- name: Check the settings, and put the earlier ones back after a mistake
  block:
    - name: Check the settings
      ansible.builtin.command: mrkmctl -t
      changed_when: false
  rescue:
    - name: Put the earlier settings back, with which the daemon can start again
      ansible.builtin.command: mv {{ murakumo_settings.backup_file }} /etc/murakumo.d/cluster.yml
      when: murakumo_settings.backup_file is defined
    - name: Name the mistake
      ansible.builtin.fail:
        msg: "{{ ansible_failed_result.stderr }}"

- name: Remove the copy of the earlier settings
  ansible.builtin.file:
    path: "{{ murakumo_settings.backup_file }}"
    state: absent
  when: murakumo_settings.backup_file is defined

- name: Start the service
  ansible.builtin.systemd:
    name: murakumo
    enabled: true
    state: started

- name: Reload it now
  ansible.builtin.meta: flush_handlers

# If the daemon does not respond, Ansible stops here, before it changes the next host.
- name: Check that the daemon works
  ansible.builtin.command: mrkmctl -L
  changed_when: false
