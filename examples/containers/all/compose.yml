services:
  murakumo:
    image: localhost/murakumo:0.13
    network_mode: host                    # the virtual IP is one of the host
    user: "0"
    cap_add: [NET_ADMIN, NET_RAW]
    volumes:
      - /etc/murakumo.yml:/etc/murakumo.yml:ro
      - /etc/murakumo.key:/etc/murakumo.key:ro
      - state:/var/lib/murakumo
    restart: unless-stopped
    stop_grace_period: 150s               # to hand over the address
  web:
    image: nginx
    network_mode: host
    restart: unless-stopped
volumes:
  state:
