# Another role that writes a file to /etc/murakumo.d can notify "Reload Murakumo", too. After a mistake the daemon
# keeps its settings, and Ansible stops here.
- name: Check the configuration
  ansible.builtin.command: mrkmctl -t
  changed_when: false
  listen: Reload Murakumo

- name: Reload the daemon
  ansible.builtin.systemd:
    name: murakumo
    state: reloaded
  listen: Reload Murakumo

- name: Wait until this host is ready again
  ansible.builtin.command: mrkmctl ready --timeout {{ murakumo_timeout }}
  changed_when: false
  listen: Reload Murakumo
