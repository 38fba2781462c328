# Alerts for Prometheus. In prometheus.yml: rule_files: [alerts.yml]
groups:
  - name: supervisorring
    rules:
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
