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

      - alert: BelfryStoreDown
        expr: max(belfry_store_up) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: belfry cannot reach its store
          description: No new runs can start until the store is reachable. Run `belfry doctor` to find the cause.

      - alert: BelfryNoPod
        expr: max(belfry_pods{state=~"serving|full"}) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: No pod is accepting jobs
          description: Every pod has missed its heartbeats, is shutting down or has a wrong clock. Run `belfry pods` to see their states.

      - alert: BelfryJobsOverdue
        expr: max(belfry_problems{kind="job-overdue",severity="severe"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} jobs are overdue and have not been claimed"
          description: "Run `belfry doctor` to list the overdue jobs, and `belfry why JOB` to see why a job is waiting."

      - alert: BelfryJobsUnserved
        expr: max(belfry_problems{kind="job-unserved",severity="severe"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} jobs have no pod that can run them"
          description: No live pod serves the handler or queue of these jobs. Search the dashboard for is:unserved to list them.

      - alert: BelfryJobsFailing
        expr: max(belfry_jobs{state="failing"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} jobs are failing"
          description: The latest run of these jobs did not succeed, and no retries remain. Search the dashboard for is:failing to list them.

      - alert: BelfryJobsBlocked
        expr: max(belfry_problems{kind="job-blocked",severity="severe"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} jobs are blocked by an upstream job that they require"
          description: "Run `belfry doctor` to list the jobs, and `belfry why JOB` to see which upstream job is missing."

      - alert: BelfryTasksOverdue
        expr: max(belfry_problems{kind="tasks-stalled",severity="severe"}) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The due tasks of {{ $value }} handlers are not starting"
          description: The workers hang, or the pods have stopped claiming. The dashboard's Now page shows the cause.

      - alert: BelfryTasksUnserved
        expr: max by (queue) (belfry_queue_unserved_tasks) > 0 unless max by (queue) (belfry_queue_held) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} due tasks in the queue {{ $labels.queue }} have no pod that can run them"
          description: No live pod serves the queue, or a handler was renamed. Run `belfry queues` for the handler and the remedy.

      # To be alerted sooner for an urgent queue, set --queue-max-waits on its pods.
      - alert: BelfryQueueBehind
        expr: max by (queue) (belfry_queue_oldest_ready_seconds) > 5 and on () max(belfry_problems{kind=~"tasks-late|tasks-growing"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A task in the queue {{ $labels.queue }} has waited {{ $value | humanizeDuration }} for a worker"
          description: Run `belfry queues` to see whether the backlog is shrinking. Start more pods, or raise their --concurrency.

      - alert: BelfryTasksFailed
        expr: max(belfry_failed_tasks) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} tasks have failed"
          description: These tasks have no retries left. Retry or delete them on the dashboard's Tasks page.

      # The dispatch delay excludes waits for a group slot, a retry or the previous run. This rule and the
      # next are about capacity, and leave a backlog of tasks to the rules above.
      - alert: BelfryLate
        expr: histogram_quantile(0.99, sum by (le) (rate(belfry_dispatch_delay_seconds_bucket[10m]))) > 10 unless max(max_over_time(belfry_overdue_tasks[10m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Jobs are starting {{ $value | humanizeDuration }} late (99th percentile)"
          description: The pods have too few slots, or the store is slow. Run `belfry doctor` to measure the store's latency.

      - alert: BelfryFull
        expr: max(belfry_running) / max(belfry_slots) > 0.9 unless max(belfry_overdue_tasks) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of all workers are busy"
          description: Start more pods, or raise their --concurrency.

      - alert: BelfryStoreNearlyFull
        expr: max(belfry_store_space_low) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The store is full or nearly full
          description: A full store rejects new jobs or stops all runs. Run `belfry doctor` for the steps that free space.

      - alert: BelfryArchiveFailing
        expr: max by (problem) (belfry_archive_failing_pods) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The archive has a problem on {{ $value }} pods: {{ $labels.problem }}"
          description: Logs and history may be lost, or the archive may outgrow its limits. Run `belfry doctor` for the cause.

      # This rule covers the severe problems that have no rule above. Without the matcher on "kind", it
      # covers all of them. docs/operations/monitoring.md lists the kinds.
      - alert: BelfryProblem
        expr: |
          max by (kind) (belfry_problems{
            severity="severe",
            kind!~"job-(overdue|unserved|failing|blocked)|tasks-(stalled|unserved|late|growing)|store-(down|space)|archive"
          }) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "belfry has {{ $value }} severe problems of the kind {{ $labels.kind }}"
          description: Run `belfry doctor`, or open the dashboard, for the cause and the remedy.

      # Example of a per-job alert for a backup that has not succeeded in 26 hours. It requires
      # --http-job-metrics.
      #
      # - alert: BackupTooOld
      #   expr: time() - max(belfry_job_last_success_timestamp_seconds{belfry_job="backup/postgres"}) > 26 * 3600
