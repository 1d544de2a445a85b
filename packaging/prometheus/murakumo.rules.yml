# Alerts for Murakumo. Each node serves its metrics at http-address. In prometheus.yml:
#
#   rule_files: [murakumo.rules.yml]
#   scrape_configs:
#     - job_name: murakumo
#       static_configs: [{targets: ["10.0.0.133:9153", "10.0.0.55:9153"]}]
#
# With several clusters, give the targets of each one a label of its own:
#
#         - {targets: ["10.1.0.7:9153", "10.1.0.8:9153"], labels: {cluster: test}}
groups:
  - name: murakumo
    rules:
      # One critical alert for each service, listener or resolver that is down. Its causes are warnings.
      # A service that another host sees up is not down.
      - alert: MurakumoOutage
        expr: |
          max by (cluster, kind, name) (murakumo_outage) > 0
          unless on (cluster, kind, name) murakumo_availability{kind="service",state="up"}
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "the {{ $labels.kind }} {{ $labels.name }} {{ if gt $value 1.0 }}is{{ else }}may be{{ end }} down"
          description: "For the cause, and what to do, run on any host: mrkmctl status"
      - alert: MurakumoDegraded
        expr: count by (cluster, kind) (max by (cluster, kind, name) (murakumo_availability{state="degraded"}))
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.kind }}s that are degraded: {{ $value }}"
          description: "Some clients are not served, or may not be. Run on any host: mrkmctl status"
      - alert: MurakumoNoActiveNode
        expr: max by (cluster, alias) (murakumo_alias_active_nodes) == 0
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.alias }} is active on no host"
          description: "Run on any node: mrkmctl why {{ $labels.alias }}"
      # The last node stays active when its service fails, so this does not follow from the alert above.
      - alert: MurakumoNoHealthyNode
        expr: max by (cluster, alias) (murakumo_alias_healthy) == 0
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.alias }} works on no node"
          description: "Run on any node: mrkmctl why {{ $labels.alias }}"
      # Remove aliases from it that have several masters on purpose (activity-check).
      - alert: MurakumoSeveralActiveNodes
        expr: |
          sum by (cluster, alias) (murakumo_alias_active unless ignoring (for_site) murakumo_alias_active_for_site) > 1
          or sum by (cluster, alias, for_site) (murakumo_alias_active_for_site) > 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.alias }} is active on {{ $value }} nodes at once"
          description: "They probably cannot reach each other. Run on any node: mrkmctl why {{ $labels.alias }}"
      - alert: MurakumoNoStandby
        expr: |
          max by (cluster, alias) (murakumo_alias_standby_nodes) == 0
          unless on (cluster, alias) murakumo_drain_explains{what="no-standby"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "no host could take over {{ $labels.alias }}"
          description: "If the active node dies now, the service is down. Run on any node: mrkmctl why {{ $labels.alias }}"
      - alert: MurakumoHookFailed
        expr: murakumo_alias_hook_failed == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "on-activate of {{ $labels.alias }} failed on {{ $labels.instance }}"
          description: "Repair it, then run on that node: mrkmctl run-hook {{ $labels.alias }}"
      - alert: MurakumoServiceUnhealthy
        expr: |
          murakumo_alias_healthy == 0
          unless on (cluster, instance, alias) murakumo_drain_explains{what="unhealthy"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.alias }} is unhealthy on {{ $labels.instance }}"
          description: "Run on that node: mrkmctl check {{ $labels.alias }}"
      - alert: MurakumoNoReplica
        expr: murakumo_database_confirming_replicas == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "only {{ $labels.instance }} has the newest transactions of {{ $labels.alias }}"
          description: "If it dies now, no other host can take over without a loss. Run on any node: mrkmctl why {{ $labels.alias }}"
      - alert: MurakumoReplicaLate
        expr: murakumo_database_lag_seconds > 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the replica of {{ $labels.alias }} on {{ $labels.instance }} is late by {{ $value | humanizeDuration }}"
          description: "A takeover by this host has to wait until it has applied everything. Look for long queries there, and at its disk."
      - alert: MurakumoTransactionsDiscarded
        expr: increase(murakumo_database_discarded_transactions_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "transactions of {{ $labels.alias }} on {{ $labels.instance }} were discarded, because the history of the primary lacked them"
          description: "With synchronous: 0, clients can miss them. Run on any node: mrkmctl why {{ $labels.alias }}"
      # Planned moves do not count, nor a power cut of all hosts.
      - alert: MurakumoFlapping
        expr: max by (cluster, alias) (sum by (cluster, alias, fault) (increase(murakumo_duty_losses_total[15m]))) >= 3
        labels: {severity: warning}
        annotations:
          summary: "the duty of {{ $labels.alias }} moves again and again"
          description: "Its service fails on several hosts, or the hosts die. To see each time and its cause, run on any node: mrkmctl why {{ $labels.alias }} --since 1h"
      # It leaves out a drained host, if the target has the address of that host, or begins with its name.
      - alert: MurakumoDown
        expr: |
          up{job="murakumo"} == 0
          unless on (cluster, instance) (
            label_replace(up, "address", "$1", "instance", "\\[?(.+?)\\]?:\\d+")
              and on (cluster, address) murakumo_drain_explains{what="away"}
            or label_replace(up, "host", "$1", "instance", "([^.:]+).*")
              and on (cluster, host) murakumo_drain_explains{what="away"}
          )
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "murakumo on {{ $labels.instance }} does not respond"
          description: "The host, its daemon or the network is down."
      - alert: MurakumoNodeLost
        expr: |
          max by (cluster, status) (murakumo_members{status="dead"}) > 0
          unless max by (cluster, status) (murakumo_members{status="dead"})
            <= count by (cluster, status) (max by (cluster, status, address) (murakumo_drain_explains{what="away"}))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} nodes are dead"
          description: "Repair them, or remove them with mrkmctl delete-node HOST."
      # A node waits half a minute at most, and then again, so the value falls to 0 in between.
      - alert: MurakumoRecordsLate
        expr: max_over_time(murakumo_records_lag_seconds[5m]) > 10
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not get all records of other nodes"
          description: "The network between them loses data. Run there: mrkmctl doctor"
      - alert: MurakumoNameOfOthers
        expr: max by (cluster) (murakumo_ignored_names) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "a host publishes a name that belongs to other hosts"
          description: "Its records are ignored. Run on any node: mrkmctl doctor"
      - alert: MurakumoForgotten
        expr: max by (cluster, host, alias) (murakumo_problem{problem="held"}) > 0
        for: 12h
        labels: {severity: warning}
        annotations:
          summary: "{{ or $labels.alias $labels.host }} has been drained, frozen or paused for 12 hours"
          description: "To see by whom, and how to end it, run on any node: mrkmctl doctor"
      - alert: MurakumoReloadFailed
        expr: murakumo_config_last_reload_successful == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refused its new configuration"
          description: "Run there: mrkmctl configtest"
      - alert: MurakumoUpstreamDown
        expr: murakumo_dns_upstream_up == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the DNS server {{ $labels.upstream }} does not answer {{ $labels.instance }}"
      - alert: MurakumoNoBackend
        expr: max by (cluster, instance, listener) (murakumo_proxy_usable_backends) == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "the listener {{ $labels.listener }} on {{ $labels.instance }} has no backend that works"
          description: "Run there: mrkmctl proxies"
      # Each problem that is a warning or critical, unless the alert in its label "alert" is pending or fires.
      # The cause of an outage is a warning. /usr/share/doc/murakumo/reference/problems.md explains the codes.
      - alert: MurakumoProblem
        expr: |
          max by (cluster, problem, code, severity, host, alias) (
            label_replace(murakumo_finding{alert="MurakumoOutage"}, "severity", "warning", "", "")
            or murakumo_finding{severity=~"warning|critical",alert!="MurakumoOutage"}
            unless on (cluster, alert) label_replace(ALERTS{alertname=~"Murakumo.+"}, "alert", "$1", "alertname", "(.+)")
          ) > 0
        for: 2m
        annotations:
          summary: "{{ $labels.code }}{{ with $labels.host }} on {{ . }}{{ end }}{{ with $labels.alias }}, {{ . }}{{ end }}"
          description: "To see what is wrong, and what to do, run on any node: mrkmctl doctor"
