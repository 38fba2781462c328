# Alerts for Prometheus. In prometheus.yml: rule_files: [alerts.yml]
# guides/operate/runbook.md says what to do for each.
groups:
  - name: supervisorring
    rules:
      # These two follow the verdict, and so cover every cause. The others add detail.
      - alert: NotServing
        expr: >
          supervisorring_health{verdict="not_serving"} == 1
          unless ignoring (verdict) (supervisorring_drained + supervisorring_leaving > 0)
        for: 2m
        annotations:
          summary: "{{ $labels.instance }} is not serving, and fails its readiness check."
          action: ringnode status gives the cause and the remedy.
      - alert: Degraded
        expr: supervisorring_health_problem{level="degraded"} == 1
        for: 5m
        annotations:
          summary: "{{ $labels.instance }} is degraded: {{ $labels.cause }}."
          action: ringnode status gives the details and the remedy.
      - alert: ServersFailing
        expr: supervisorring_servers_failing > 0
        for: 1m
        annotations:
          summary: >-
            {{ $value }} servers of {{ $labels.supervisor }} fail on {{ $labels.instance }}
            {{- range printf "supervisorring_server_failure_info{instance=%q,supervisor=%q}"
            $labels.instance $labels.supervisor | query }}; {{ .Labels.text }}{{ end }}.
          action: ringnode status names them. If a deploy has caused this, roll it back.
      - alert: MemberStaysDrained
        expr: supervisorring_drained == 1
        for: 30m
        annotations:
          summary: "{{ $labels.instance }} is still drained, so the other members carry its load."
          action: Run ringnode undrain when its maintenance is over.
      - alert: DamagedRecords
        expr: supervisorring_damaged_records > 0
        for: 1m
        annotations:
          summary: "{{ $labels.instance }} has damaged records without a good copy."
          action: Its log names them. Start a member that has a copy, or restore those ids.
      - alert: DeadLetters
        expr: max without (instance, pod) (supervisorring_dead_letters) > 0
        for: 1m
        annotations:
          summary: "{{ $labels.supervisor }} has {{ $value }} dead letters."
          action: ringnode messages lists them. Fix the cause, and then retry or drop them.
      - alert: OverdueMessages
        expr: max without (instance, pod) (supervisorring_overdue_messages) > 0
        for: 5m
        annotations:
          summary: "{{ $labels.supervisor }} has {{ $value }} overdue timers or messages."
          action: ringnode messages lists them. Their targets crash, are busy or do not run.
      - alert: SlowDisk
        expr: supervisorring_disk_slow == 1
        for: 2m
        annotations:
          summary: "The disk of {{ $labels.instance }} is slow or hangs."
          action: Repair the disk, or drain the node.
      - alert: WrongClock
        expr: supervisorring_health_problem{cause="wrong_clock"} == 1
        for: 1m
        annotations:
          summary: "The clock of {{ $labels.instance }} differs from the ring's time."
          action: Check that the clocks of all members are synchronized.
      - alert: StuckServers
        expr: supervisorring_servers_stuck + supervisorring_servers_backlogged > 0
        for: 2m
        annotations:
          summary: "Servers of {{ $labels.supervisor }} are stuck or cannot keep up."
          action: ringnode status on {{ $labels.instance }} names them, with their queues.
      - alert: MemberDown
        expr: max(supervisorring_members - supervisorring_members_up - supervisorring_members_left) > 0
        for: 5m
        annotations:
          summary: A member of the ring does not answer. Its children run on the others.
          action: Start its program again. If it is gone for good, remove it with ringnode remove.
      - alert: NodeNotSettled
        expr: supervisorring_settled == 0
        for: 5m
        annotations:
          summary: "{{ $labels.instance }} runs no children: it does not know the ring."
          action: Its log says which member it waits for.
      - alert: Minority
        expr: supervisorring_minority == 1
        for: 1m
        annotations:
          summary: "{{ $labels.instance }} is cut off from most members, and runs no children."
          action: Look at the network between the members.
      - alert: ChildrenDoNotStart
        expr: increase(supervisorring_failed_starts_total[10m]) > 10
        annotations:
          summary: "Children of {{ $labels.supervisor }} do not start on {{ $labels.instance }}."
          action: ringnode status names them, and why.
      - alert: ChildrenInACrashLoop
        expr: supervisorring_children{state=~"restarting|quarantined"} > 0
        for: 5m
        annotations:
          summary: "Children of {{ $labels.supervisor }} are {{ $labels.state }}."
          action: ringnode status names them and says why. Then restart or delete them.
      - alert: FilesNotWritten
        expr: supervisorring_unwritten_files > 0
        for: 5m
        annotations:
          summary: "{{ $labels.instance }} cannot write its files."
          action: Is the disk full? A restart now can lose new children, the voters and epochs.
      - alert: StatesDropped
        expr: increase(supervisorring_states_dropped_total[10m]) > 0
        annotations:
          summary: "{{ $labels.instance }} has dropped the state of a child."
          action: Search its log for "state dropped", which names the child and the cause.
