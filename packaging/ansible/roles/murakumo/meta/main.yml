galaxy_info:
  role_name: murakumo
  author: The Murakumo authors
  description: Failover, internal DNS and load balancing by gossip
  license: MIT
  min_ansible_version: "2.14"
  platforms:
    - {name: Debian, versions: [bookworm, trixie]}
    - {name: Ubuntu, versions: [jammy]}
    - {name: EL, versions: ["9"]}
dependencies: []
