# For `promtool test rules`; http_SUITE runs it. Time begins at 0.
rule_files: [../../../../../priv/monitoring/backup-alerts.yml]
evaluation_interval: 5m
tests:
  - name: a member that restarts forgets its backup
    interval: 5m
    input_series:
      - series: supervisorring_last_backup_timestamp_seconds{job="shop", instance="a"}
        values: 0x11 3600x12 0x400
    alert_rule_test:
      - {eval_time: 26h, alertname: NoRecentBackup, exp_alerts: []}
      - eval_time: 29h
        alertname: NoRecentBackup
        exp_alerts: &fires
          - exp_labels: {job: shop}
            exp_annotations:
              summary: No backup has been completed for more than a day.
              action: Read the log of the backup's timer or CronJob, and run ringnode backup.

  - name: a new cluster has a day, whatever another one does
    interval: 5m
    input_series:
      - series: supervisorring_last_backup_timestamp_seconds{job="shop"}
        values: _x360 0x400
      - series: supervisorring_last_backup_timestamp_seconds{job="staging"}
        values: 0+300x760
    alert_rule_test:
      - {eval_time: 33h, alertname: NoRecentBackup, exp_alerts: []}
      - {eval_time: 58h, alertname: NoRecentBackup, exp_alerts: *fires}

  - name: a backup through one pod counts for all, whatever labels they have
    interval: 5m
    input_series:
      - series: supervisorring_last_backup_timestamp_seconds{job="pods", node="a"}
        values: 0x400
      - series: supervisorring_last_backup_timestamp_seconds{job="pods", node="b"}
        values: 0+300x400
    alert_rule_test:
      - {eval_time: 30h, alertname: NoRecentBackup, exp_alerts: []}
