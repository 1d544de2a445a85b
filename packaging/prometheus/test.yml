# promtool test rules test.yml
rule_files: [murakumo.rules.yml]
evaluation_interval: 15s
tests:
  - interval: 15s
    input_series:
      # The second node dies after a minute.
      - {series: 'murakumo_alias_active_nodes{alias="mysql",instance="a"}', values: "1x60"}
      - {series: 'murakumo_alias_standby_nodes{alias="mysql",instance="a"}', values: "1x4 0x60"}
      - {series: 'murakumo_alias_active{alias="mysql",instance="a"}', values: "1x60"}
      - {series: 'up{job="murakumo",instance="b"}', values: "1x4 0x60"}
      # All services fail, and the last node stays active.
      - {series: 'murakumo_alias_healthy{alias="mysql",instance="a"}', values: "1x20 0x60"}
      - {series: 'murakumo_alias_healthy{alias="mysql",instance="b"}', values: "1x4 0x60"}
      # Records that get lost again and again, and a node that was late once.
      - {series: 'murakumo_records_lag_seconds{instance="a"}', values: "0 15 30 0 0 15 30 0 0 15 30 0 0 15 30 0 0 15 30 0 0 15 30 0 0 15 30 0 0 15 30 0 0 15 30 0 0 15 30 0 0 15 30 0 0 15 30 0 0 15 30 0 0 15 30 0 0 15 30 0"}
      - {series: 'murakumo_records_lag_seconds{instance="b"}', values: "0 15 30 0x60"}
      # Somebody adds the name of a database to another host.
      - {series: 'murakumo_ignored_names{instance="a"}', values: "0x4 1x60"}
      # The last replica of a database dies, and comes back late.
      - {series: 'murakumo_database_confirming_replicas{alias="db",instance="a"}', values: "1x4 0x60"}
      - {series: 'murakumo_database_lag_seconds{alias="db",instance="b"}', values: "0x4 90x60"}
      - {series: 'murakumo_database_discarded_transactions_total{alias="db",instance="b"}', values: "0x4 3x60"}
      # A service fails on both nodes, soon after each takeover.
      - {series: 'murakumo_duty_losses_total{alias="queue",fault="failed",instance="a"}', values: "1x8 2x60"}
      - {series: 'murakumo_duty_losses_total{alias="queue",fault="failed",instance="b"}', values: "0x4 1x8 2x60"}
      # The active host dies again and again. Each time another one takes over, and counts that.
      - {series: 'murakumo_duty_losses_total{alias="db",fault="silent",instance="a"}', values: "0x4 1x60"}
      - {series: 'murakumo_duty_losses_total{alias="db",fault="silent",instance="b"}', values: "0x8 1x8 2x60"}
      # The network of the active host failed twice: another one took over, and then it yielded.
      - {series: 'murakumo_duty_losses_total{alias="shop",fault="failed",instance="a"}', values: "0x4 1x8 2x60"}
      - {series: 'murakumo_duty_losses_total{alias="shop",fault="silent",instance="b"}', values: "0x4 1x8 2x60"}
      # A full disk, seen by its node, and a drain.
      - {series: 'murakumo_finding{code="full-disk",problem="disk-full",severity="warning",host="a",alias="",instance="a"}', values: "0x4 1x60"}
      - {series: 'murakumo_problem{problem="held",severity="info",host="b",alias="",instance="b"}', values: "1x60"}
      # Two nodes that cannot reach each other.
      - {series: 'murakumo_alias_active{alias="web",instance="a"}', values: "1x60"}
      - {series: 'murakumo_alias_active{alias="web",instance="b"}', values: "1x60"}
    alert_rule_test:
      - eval_time: 7m
        alertname: MurakumoProblem
        exp_alerts:
          - exp_labels: {code: full-disk, problem: disk-full, host: a, severity: warning}
            exp_annotations:
              summary: full-disk on a
              description: "To see what is wrong, and what to do, run on any node: mrkmctl doctor"
      - {eval_time: 2m, alertname: MurakumoNoReplica}
      - eval_time: 7m
        alertname: MurakumoNoReplica
        exp_alerts:
          - exp_labels: {alias: db, instance: a, severity: warning}
            exp_annotations:
              summary: only a has the newest transactions of db
              description: "If it dies now, no other host can take over without a loss. Run on any node: mrkmctl why db"
      - eval_time: 7m
        alertname: MurakumoReplicaLate
        exp_alerts:
          - exp_labels: {alias: db, instance: b, severity: warning}
            exp_annotations:
              summary: the replica of db on b is late by 1m 30s
              description: "A takeover by this host has to wait until it has applied everything. Look for long queries there, and at its disk."
      - eval_time: 7m
        alertname: MurakumoTransactionsDiscarded
        exp_alerts:
          - exp_labels: {alias: db, instance: b, severity: warning}
            exp_annotations:
              summary: transactions of db on b were discarded, because the history of the primary lacked them
              description: "With synchronous: 0, clients can miss them. Run on any node: mrkmctl why db"
      - {eval_time: 2m, alertname: MurakumoNoStandby}
      - eval_time: 7m
        alertname: MurakumoNoStandby
        exp_alerts:
          - exp_labels: {alias: mysql, severity: warning}
            exp_annotations:
              summary: no host could take over mysql
              description: "If the active node dies now, the service is down. Run on any node: mrkmctl why mysql"
      - {eval_time: 7m, alertname: MurakumoNoActiveNode}
      - {eval_time: 5m, alertname: MurakumoNoHealthyNode}
      - eval_time: 6m
        alertname: MurakumoNoHealthyNode
        exp_alerts:
          - exp_labels: {alias: mysql, severity: warning}
            exp_annotations:
              summary: mysql works on no node
              description: "Run on any node: mrkmctl why mysql"
      - eval_time: 7m
        alertname: MurakumoNameOfOthers
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: a host publishes a name that belongs to other hosts
              description: "Its records are ignored. Run on any node: mrkmctl doctor"
      - eval_time: 12m
        alertname: MurakumoRecordsLate
        exp_alerts:
          - exp_labels: {instance: a, severity: warning}
            exp_annotations:
              summary: a does not get all records of other nodes
              description: "The network between them loses data. Run there: mrkmctl doctor"
      - eval_time: 3m
        alertname: MurakumoDown
        exp_alerts:
          - exp_labels: {job: murakumo, instance: b, severity: warning}
            exp_annotations:
              summary: murakumo on b does not respond
              description: The host, its daemon or the network is down.
      - {eval_time: 2m, alertname: MurakumoFlapping}
      - eval_time: 7m
        alertname: MurakumoFlapping
        exp_alerts:
          - exp_labels: {alias: queue, severity: warning}
            exp_annotations:
              summary: the duty of queue moves again and again
              description: "Its service fails on several hosts, or the hosts die. To see each time and its cause, run on any node: mrkmctl why queue --since 1h"
          - exp_labels: {alias: db, severity: warning}
            exp_annotations:
              summary: the duty of db moves again and again
              description: "Its service fails on several hosts, or the hosts die. To see each time and its cause, run on any node: mrkmctl why db --since 1h"
      - eval_time: 1m
        alertname: MurakumoSeveralActiveNodes
        exp_alerts:
          - exp_labels: {alias: web, severity: critical}
            exp_annotations:
              summary: web is active on 2 nodes at once
              description: "They probably cannot reach each other. Run on any node: mrkmctl why web"
  # With active-per: site, only two active nodes of one site are wrong.
  - interval: 15s
    input_series:
      - {series: 'murakumo_alias_active{alias="web",instance="a"}', values: "1x60"}
      - {series: 'murakumo_alias_active{alias="web",instance="b"}', values: "1x60"}
      - {series: 'murakumo_alias_active{alias="web",instance="c"}', values: "0x8 1x50"}
      - {series: 'murakumo_alias_active_for_site{alias="web",for_site="fra",instance="a"}', values: "1x60"}
      - {series: 'murakumo_alias_active_for_site{alias="web",for_site="ams",instance="b"}', values: "1x60"}
      - {series: 'murakumo_alias_active_for_site{alias="web",for_site="ams",instance="c"}', values: "0x8 1x50"}
    alert_rule_test:
      - {eval_time: 1m, alertname: MurakumoSeveralActiveNodes}
      - eval_time: 4m
        alertname: MurakumoSeveralActiveNodes
        exp_alerts:
          - exp_labels: {alias: web, for_site: ams, severity: critical}
            exp_annotations:
              summary: web is active on 2 nodes at once
              description: "They probably cannot reach each other. Run on any node: mrkmctl why web"
  # A problem is left to its own alert only while that alert has noticed it.
  - interval: 15s
    input_series:
      - {series: 'murakumo_finding{cluster="noticed",code="dead",problem="dead",severity="warning",host="b",alert="MurakumoNodeLost",instance="a"}', values: "1x60"}
      - {series: 'murakumo_members{cluster="noticed",status="dead",instance="a"}', values: "1x60"}
      - {series: 'murakumo_finding{cluster="missed",code="dead",problem="dead",severity="warning",host="b",alert="MurakumoNodeLost",instance="a"}', values: "1x60"}
      - {series: 'murakumo_finding{cluster="calm",code="clock",problem="settings",severity="info",host="b",instance="a"}', values: "1x60"}
      - {series: 'murakumo_finding{cluster="calm",code="no-report",problem="unknown",severity="unknown",host="b",instance="a"}', values: "1x60"}
    promql_expr_test:
      - expr: count by (cluster, alertname, code, severity) (ALERTS{alertstate="firing"})
        eval_time: 7m
        exp_samples:
          - {labels: '{cluster="noticed",alertname="MurakumoNodeLost",severity="warning"}', value: 1}
          - {labels: '{cluster="missed",alertname="MurakumoProblem",code="dead",severity="warning"}', value: 1}
  # A second outage has an alert of its own. A service that one host sees up is not down; a host that does not know has no say.
  - interval: 15s
    input_series:
      - {series: 'murakumo_availability{cluster="two",kind="service",name="test",state="down",instance="a"}', values: "1x60"}
      - {series: 'murakumo_outage{cluster="two",kind="service",name="test",instance="a"}', values: "2x60"}
      - {series: 'murakumo_availability{cluster="two",kind="service",name="db",state="down",instance="a"}', values: "_x8 1x50"}
      - {series: 'murakumo_availability{cluster="two",kind="service",name="test",state="unknown",instance="b"}', values: "1x60"}
      - {series: 'murakumo_finding{cluster="two",code="unwritable",problem="database",severity="critical",host="a",alias="db",alert="MurakumoOutage",instance="a"}', values: "_x8 1x50"}
      - {series: 'murakumo_outage{cluster="two",kind="service",name="db",instance="a"}', values: "_x8 2x50"}
      - {series: 'murakumo_outage{cluster="two",kind="service",name="db",instance="c"}', values: "_x8 2x50"}
      # A listener is down together with db, and another one by itself. A risk for data is no cause, and stays critical.
      - {series: 'murakumo_availability{cluster="two",kind="listener",name="pool",state="down",instance="a"}', values: "1x60"}
      - {series: 'murakumo_outage{cluster="two",kind="listener",name="pool",instance="a"}', values: "0x60"}
      - {series: 'murakumo_proxy_usable_backends{cluster="two",listener="pool",instance="a"}', values: "0x60"}
      - {series: 'murakumo_outage{cluster="two",kind="listener",name="front",instance="a"}', values: "2x60"}
      - {series: 'murakumo_finding{cluster="two",code="unfenced",severity="critical",host="a",alias="nfs",instance="a"}', values: "1x60"}
      # The only host that is left cannot know what the others do. In the cluster "cut", another one knows.
      - {series: 'murakumo_outage{cluster="alone",kind="service",name="db",instance="a"}', values: "1x60"}
      - {series: 'murakumo_outage{cluster="cut",kind="service",name="db",instance="c"}', values: "1x60"}
      - {series: 'murakumo_availability{cluster="cut",kind="service",name="db",state="down",instance="a"}', values: "1x60"}
      - {series: 'murakumo_availability{cluster="cut",kind="service",name="db",state="up",instance="b"}', values: "1x60"}
      - {series: 'murakumo_availability{cluster="partly",kind="resolver",name="dns",state="degraded",instance="a"}', values: "1x60"}
      - {series: 'murakumo_availability{cluster="partly",kind="resolver",name="dns",state="up",instance="b"}', values: "1x60"}
      - {series: 'murakumo_availability{cluster="briefly",kind="service",name="db",state="degraded",instance="a"}', values: "_x24 1x4"}
    promql_expr_test:
      - expr: count by (cluster, alertname, severity, name, code) (ALERTS{alertstate="firing"})
        eval_time: 7m
        exp_samples:
          - {labels: '{cluster="two",alertname="MurakumoOutage",severity="critical",name="test"}', value: 1}
          - {labels: '{cluster="two",alertname="MurakumoOutage",severity="critical",name="db"}', value: 1}
          - {labels: '{cluster="two",alertname="MurakumoOutage",severity="critical",name="front"}', value: 1}
          - {labels: '{cluster="two",alertname="MurakumoProblem",severity="critical",code="unfenced"}', value: 1}
          - {labels: '{cluster="two",alertname="MurakumoProblem",severity="warning",code="unwritable"}', value: 1}
          - {labels: '{cluster="two",alertname="MurakumoNoBackend",severity="warning"}', value: 1}
          - {labels: '{cluster="alone",alertname="MurakumoOutage",severity="critical",name="db"}', value: 1}
          - {labels: '{cluster="partly",alertname="MurakumoDegraded",severity="warning"}', value: 1}
  - interval: 15s
    input_series:
      - {series: 'murakumo_outage{kind="service",name="web",instance="a"}', values: "2x9"}
      - {series: 'murakumo_outage{kind="service",name="db",instance="a"}', values: "1x9"}
    alert_rule_test:
      - eval_time: 1m
        alertname: MurakumoOutage
        exp_alerts:
          - exp_labels: {kind: service, name: web, severity: critical}
            exp_annotations:
              summary: the service web is down
              description: "For the cause, and what to do, run on any host: mrkmctl status"
          - exp_labels: {kind: service, name: db, severity: critical}
            exp_annotations:
              summary: the service db may be down
              description: "For the cause, and what to do, run on any host: mrkmctl status"
  # Planned work in the cluster "work": a deploy on b, and reboots of c and d. The cluster "fault" has the same without drains.
  - interval: 15s
    input_series:
      - {series: 'murakumo_alias_healthy{cluster="work",alias="web",instance="b:9153"}', values: "0x60"}
      - {series: 'murakumo_alias_standby_nodes{cluster="work",alias="web",instance="b:9153"}', values: "0x60"}
      - {series: 'up{cluster="work",job="murakumo",instance="10.0.0.3:9153"}', values: "0x60"}
      - {series: 'up{cluster="work",job="murakumo",instance="d.example.org:9153"}', values: "0x60"}
      - {series: 'murakumo_members{cluster="work",status="dead",instance="b:9153"}', values: "2x60"}
      - {series: 'murakumo_drain_explains{cluster="work",what="unhealthy",alias="web",host="b",instance="b:9153"}', values: "1x60"}
      - {series: 'murakumo_drain_explains{cluster="work",what="no-standby",alias="web",host="b",instance="b:9153"}', values: "1x60"}
      - {series: 'murakumo_drain_explains{cluster="work",what="away",host="c",address="10.0.0.3",status="dead",instance="b:9153"}', values: "1x60"}
      - {series: 'murakumo_drain_explains{cluster="work",what="away",host="d",address="10.0.0.4",status="dead",instance="b:9153"}', values: "1x60"}
      - {series: 'murakumo_alias_healthy{cluster="fault",alias="web",instance="b:9153"}', values: "0x60"}
      - {series: 'murakumo_alias_standby_nodes{cluster="fault",alias="web",instance="b:9153"}', values: "0x60"}
      - {series: 'up{cluster="fault",job="murakumo",instance="10.0.0.3:9153"}', values: "0x60"}
      # Of two dead hosts, one is drained.
      - {series: 'murakumo_members{cluster="fault",status="dead",instance="b:9153"}', values: "2x60"}
      - {series: 'murakumo_drain_explains{cluster="fault",what="away",host="d",address="10.0.0.4",status="dead",instance="b:9153"}', values: "1x60"}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing",alertname!="MurakumoNoHealthyNode"})
        eval_time: 7m
        exp_samples:
          - {labels: '{alertname="MurakumoServiceUnhealthy",cluster="fault"}', value: 1}
          - {labels: '{alertname="MurakumoNoStandby",cluster="fault"}', value: 1}
          - {labels: '{alertname="MurakumoDown",cluster="fault"}', value: 1}
          - {labels: '{alertname="MurakumoNodeLost",cluster="fault"}', value: 1}
