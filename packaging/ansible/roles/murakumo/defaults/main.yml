# The package: a name in the repositories of the hosts, or the path of a .deb or .rpm file on this machine.
murakumo_package: murakumo

# The secret of the cluster, the same on all hosts. Keep it in a vault: `openssl rand -hex 16` creates one.
murakumo_key: "{{ undef('set murakumo_key, for example from a vault') }}"

# The address by which the other hosts reach this one. It is the only setting that differs between hosts.
murakumo_address: "{{ ansible_facts.default_ipv4.address | default(undef('set murakumo_address for this host, which has no default route')) }}"

# All other settings, as in murakumo.yml(5). They are the same on all hosts.
murakumo_config: {}

# How long a host may need to become ready after a change.
murakumo_timeout: 5m
