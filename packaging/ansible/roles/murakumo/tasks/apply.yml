# Makes the daemon run with the present files: by a start, a reload, or a restart if a setting needs that.
- name: Check the settings
  ansible.builtin.command: mrkmctl configtest
  register: murakumo_test
  changed_when: false

- name: Start the service
  ansible.builtin.systemd:
    name: murakumo
    enabled: true
    state: started

# A restart moves nothing, but the new daemon may fail.
- name: Wait until the cluster can do without this host
  ansible.builtin.command: mrkmctl ready --to-stop --timeout {{ murakumo_timeout }}
  changed_when: false
  when: "'run systemctl restart murakumo' in murakumo_test.stderr and murakumo_goes_back is undefined"

- name: Restart the daemon
  ansible.builtin.systemd:
    name: murakumo
    state: restarted
  register: murakumo_restart
  when: "'run systemctl restart murakumo' in murakumo_test.stderr"

- name: Reload the daemon
  ansible.builtin.systemd:
    name: murakumo
    state: reloaded
  when: murakumo_restart is skipped and (murakumo_settings is changed or murakumo_key_file is changed)
