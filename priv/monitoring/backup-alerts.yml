# An alert for Prometheus, for clusters that are backed up with `ringnode backup`.
# In prometheus.yml: rule_files: [alerts.yml, backup-alerts.yml]
groups:
  - name: supervisorring-backups
    rules:
      # Only the member that was asked knows of a backup, and only until it restarts. A new cluster
      # has a day for its first one. If several clusters share a job and a namespace, add the label
      # that tells them apart.
      - alert: NoRecentBackup
        expr: >
          time() - max by (job, namespace)
            (max_over_time(supervisorring_last_backup_timestamp_seconds[2d])) > 26 * 3600
          and max by (job, namespace) (supervisorring_last_backup_timestamp_seconds offset 26h)
        for: 1h
        annotations:
          summary: No backup has been completed for more than a day.
          action: Read the log of the backup's timer or CronJob, and run ringnode backup.
