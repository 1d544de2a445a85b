# It prints nothing if no daemon runs, as before the first run. The shell also has a result without mrkmctl.
- name: Note what this host lacks before the change
  ansible.builtin.shell: mrkmctl ready --timeout 0 --json
  register: murakumo_lacks
  changed_when: false
  failed_when: false

- name: Look whether the package is a new one
  ansible.builtin.copy: &package
    src: "{{ murakumo_package }}"
    dest: "/root/{{ murakumo_package | basename }}"
    mode: "0644"
  check_mode: true
  register: murakumo_new_package
  when: murakumo_package is search('/')

# An upgrade restarts the daemon.
- name: Wait until the cluster can do without this host, for the upgrade
  ansible.builtin.command: mrkmctl ready --to-stop --timeout {{ murakumo_timeout }}
  changed_when: false
  when: murakumo_new_package is changed and murakumo_lacks.stdout | default('') != ''

- name: Copy the package
  ansible.builtin.copy: *package
  when: murakumo_package is search('/')

- name: Install the package from the file, with apt
  ansible.builtin.apt:
    deb: "/root/{{ murakumo_package | basename }}"
  register: murakumo_deb
  when: murakumo_package is search('/.*deb$')

- name: Install the package
  ansible.builtin.package:
    name: "{{ (murakumo_package is search('/')) | ternary('/root/' + (murakumo_package | basename), murakumo_package) }}"
  register: murakumo_install
  when: murakumo_package is not search('/.*deb$')

- name: Look for earlier settings
  ansible.builtin.stat:
    path: /etc/murakumo.d/cluster.yml
  register: murakumo_earlier

- name: Write the key
  ansible.builtin.copy:
    content: "{{ murakumo_key }}\n"
    dest: /etc/murakumo.key
    mode: "0600"
    backup: true
  no_log: true
  register: murakumo_key_file

- name: Write the settings that all hosts share
  ansible.builtin.copy:
    content: "{{ murakumo_config | to_nice_yaml(sort_keys=false) }}"
    dest: /etc/murakumo.d/cluster.yml
    mode: "0600" # it may have passwords
    backup: true
  diff: false
  register: murakumo_settings

# It writes the rest, which depends on the address and on the DNS server of the host.
- name: Configure this host
  ansible.builtin.command:
    cmd: murakumo init --host {{ murakumo_address }}
    creates: /etc/murakumo.yml

- name: Apply the settings, and put the earlier ones back after a failure
  block:
    - name: Apply the settings
      ansible.builtin.include_tasks: apply.yml

    # If that fails, Ansible stops here, before it changes the next host. A new host may need others to become ready.
    - name: Wait until this host is ready
      ansible.builtin.command: mrkmctl ready --json --timeout {{ murakumo_timeout if murakumo_awaited | bool else 0 }}
      register: murakumo_after
      changed_when: false
      failed_when: murakumo_after.stdout == '' or (murakumo_awaited | bool and murakumo_new_lacks | bool)
      vars:
        murakumo_awaited: >-
          {{ murakumo_lacks.stdout != '' and (murakumo_deb is changed or murakumo_install is changed or
             murakumo_settings is changed or murakumo_key_file is changed or murakumo_restart is changed) }}
        # By service, because the text of a lack can change.
        murakumo_new_lacks: >-
          {{ (murakumo_after.stdout or '[]') | from_json | selectattr('failed', 'defined') | map(attribute='alias') |
             difference((murakumo_lacks.stdout or '[]') | from_json | selectattr('failed', 'defined') | map(attribute='alias')) | length > 0 }}
  rescue:
    - name: Note the failure
      ansible.builtin.set_fact:
        murakumo_failure: "{{ ansible_failed_task.name }}: {{ ansible_failed_result.stdout | default('') }} {{ ansible_failed_result.stderr | default(ansible_failed_result.msg) }}"

    - name: Go back to the earlier settings
      when: murakumo_settings.backup_file is defined or murakumo_key_file.backup_file is defined or murakumo_is_added | bool
      vars:
        murakumo_is_added: "{{ murakumo_lacks.stdout != '' and not murakumo_earlier.stat.exists }}"
      block:
        - name: Put the earlier key back
          ansible.builtin.command: mv {{ murakumo_key_file.backup_file }} /etc/murakumo.key
          when: murakumo_key_file.backup_file is defined
        - name: Remove settings that the daemon has run without
          ansible.builtin.file:
            path: /etc/murakumo.d/cluster.yml
            state: absent
          when: murakumo_is_added | bool
        - name: Put the earlier settings back
          ansible.builtin.command: mv {{ murakumo_settings.backup_file }} /etc/murakumo.d/cluster.yml
          when: murakumo_settings.backup_file is defined
        - name: Apply the earlier settings
          ansible.builtin.include_tasks: apply.yml
          vars: {murakumo_goes_back: true}

    - name: Name the failure
      ansible.builtin.fail:
        msg: "{{ murakumo_failure }}"

- name: Remove the copies of the earlier files
  ansible.builtin.file:
    path: "{{ item }}"
    state: absent
  loop: "{{ [murakumo_settings.backup_file | default(''), murakumo_key_file.backup_file | default('')] | select | list }}"
