# One of the hosts that TestOffers starts. The last release has to accept this file.
auth-key: a key for these recordings
host: $ADDR, $HOST, 30
initial-nodes: 127.0.9.1, 127.0.9.2, 127.0.9.3
address: $ADDR
port: $DNS
http-address: $ADDR:$HTTP
gossip-port: $GOSSIP
socket: $DIR/$HOST.sock
working-dir: $DIR/$HOST
log-path: $DIR/$HOST.log
domain: corp.example
domain-owned: true
alias:
  - name: db
    ttl: 5
    priority: $PRIORITY
    check: tcp_check $SERVICE, '127.0.0.1'
    dns: active
    on-activate: $DIR/hook promote
    on-inactivate: $DIR/hook demote
  - {name: ledger, priority: $PRIORITY, dns: active, exclusive: true, on-activate: $DIR/hook promote, on-inactivate: $DIR/hook demote}
  - {name: www, port: 80, txt: [a=b, c]}
  - {name: ext, cname: www}
  - app, 30, secondary, 50
static: 10.9.9.9 rds
health-check:
  app: {ttl: 1h, on-activate: $DIR/hook, on-inactivate: $DIR/hook}
arbiter:
  voters: [127.0.9.1, 127.0.9.2, 127.0.9.3]
notification:
  webhook: {url: "http://127.0.0.1:$WEBHOOK/", secret: aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa}
proxy:
  p: {listen: "$ADDR:$PROXY", to: "db:$SERVICE"}
  q: {listen: "$ADDR:$FIXED", backends: ["127.0.0.1:$SERVICE"], check: "tcp_check 1, '127.0.0.1'", check-interval: 0.2}
