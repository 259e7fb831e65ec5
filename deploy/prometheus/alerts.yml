# Prometheus alerting rules for belfry. Example configuration:
#
#   rule_files: [alerts.yml]
#   scrape_configs:
#     - job_name: belfry
#       authorization: {credentials_file: /etc/belfry/read-token}
#       static_configs: [{targets: ["pod-1:8080", "pod-2:8080"]}]
#
# For notifications about individual jobs, which do not need Prometheus, see
# docs/guides/notifications.md.
#
# Every pod reports the same value for cluster-wide metrics, so the rules use max. To monitor
# several clusters, give each a label such as "fleet" and add "by (fleet)" to the rules.
groups:
  - name: belfry
    rules:
      - alert: BelfryDown
        expr: absent(belfry_store_up)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: No belfry pod is reporting metrics
          description: All pods are down, or Prometheus cannot scrape them. Check /healthz on a pod.

      # docs/operations/monitoring.md lists the kinds of problems.
      - alert: BelfryProblem
        expr: max by (kind) (belfry_problems{severity="severe"}) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "belfry has {{ $value }} severe problems of the kind {{ $labels.kind }}"
          description: Run `belfry doctor`, or open the dashboard, for the cause and the remedy.

      # The other notices, such as a hold or a full pod, are part of normal operation.
      - alert: BelfryNotice
        expr: max by (kind) (belfry_problems{severity="notice", kind=~"job-failing|tasks-failed|store-space|store-members|archive|token-expiring"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "belfry has {{ $value }} problems of the kind {{ $labels.kind }}"
          description: Run `belfry doctor`, or open the dashboard, for the cause and the remedy.

      # Example of a per-job alert for a backup that has not succeeded in 26 hours. It requires
      # --http-job-metrics.
      #
      # - alert: BackupTooOld
      #   expr: time() - max(belfry_job_last_success_timestamp_seconds{belfry_job="backup/postgres"}) > 26 * 3600
