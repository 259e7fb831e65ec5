# Input for "promtool test rules". Each case checks that only the expected alert fires, and that it
# does not fire early.
rule_files: [../alerts.yml]
evaluation_interval: 1m
tests:
  - name: BelfryDown
    interval: 1m
    promql_expr_test:
      - {expr: &firing 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 4m, exp_samples: []}
      - {expr: *firing, eval_time: 5m, exp_samples: [{labels: '{alertname="BelfryDown"}', value: 1}]}

  - name: BelfryStoreDown
    interval: 1m
    input_series:
      - {series: 'belfry_store_up', values: '0x40'}
    promql_expr_test:
      - {expr: *firing, eval_time: 1m, exp_samples: []}
      - {expr: *firing, eval_time: 2m, exp_samples: [{labels: '{alertname="BelfryStoreDown"}', value: 1}]}

  - name: BelfryNoPod
    interval: 1m
    input_series:
      - {series: 'belfry_store_up', values: '1x40'}
      - {series: 'belfry_pods{state="serving"}', values: '0x40'}
      - {series: 'belfry_pods{state="silent"}', values: '2x40'}
    promql_expr_test:
      - {expr: *firing, eval_time: 1m, exp_samples: []}
      - {expr: *firing, eval_time: 2m, exp_samples: [{labels: '{alertname="BelfryNoPod"}', value: 1}]}

  - name: BelfryJobsOverdue
    interval: 1m
    input_series:
      - {series: 'belfry_store_up', values: '1x40'}
      - {series: 'belfry_problems{kind="job-overdue",severity="severe"}', values: '3x40'}
    promql_expr_test:
      - {expr: *firing, eval_time: 1m, exp_samples: []}
      - {expr: *firing, eval_time: 2m, exp_samples: [{labels: '{alertname="BelfryJobsOverdue"}', value: 1}]}

  - name: BelfryJobsUnserved
    interval: 1m
    input_series:
      - {series: 'belfry_store_up', values: '1x40'}
      - {series: 'belfry_problems{kind="job-unserved",severity="severe"}', values: '3x40'}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - {expr: *firing, eval_time: 10m, exp_samples: [{labels: '{alertname="BelfryJobsUnserved"}', value: 1}]}

  - name: BelfryJobsFailing
    interval: 1m
    input_series:
      - {series: 'belfry_store_up', values: '1x40'}
      - {series: 'belfry_jobs{state="failing"}', values: '3x40'}
    promql_expr_test:
      - {expr: *firing, eval_time: 14m, exp_samples: []}
      - {expr: *firing, eval_time: 15m, exp_samples: [{labels: '{alertname="BelfryJobsFailing"}', value: 1}]}

  - name: BelfryJobsBlocked
    interval: 1m
    input_series:
      - {series: 'belfry_store_up', values: '1x40'}
      - {series: 'belfry_problems{kind="job-blocked",severity="severe"}', values: '3x40'}
    promql_expr_test:
      - {expr: *firing, eval_time: 14m, exp_samples: []}
      - {expr: *firing, eval_time: 15m, exp_samples: [{labels: '{alertname="BelfryJobsBlocked"}', value: 1}]}

  - name: BelfryTasksOverdue
    interval: 1m
    input_series:
      - {series: 'belfry_store_up', values: '1x40'}
      - {series: 'belfry_problems{kind="tasks-stalled",severity="severe"}', values: '3x40'}
    promql_expr_test:
      - {expr: *firing, eval_time: 4m, exp_samples: []}
      - {expr: *firing, eval_time: 5m, exp_samples: [{labels: '{alertname="BelfryTasksOverdue"}', value: 1}]}

  - name: BelfryTasksUnserved
    interval: 1m
    input_series:
      - {series: 'belfry_store_up', values: '1x40'}
      - {series: 'belfry_queue_unserved_tasks{queue="mail"}', values: '3x40'}
    promql_expr_test:
      - {expr: *firing, eval_time: 4m, exp_samples: []}
      - {expr: *firing, eval_time: 5m, exp_samples: [{labels: '{alertname="BelfryTasksUnserved"}', value: 1}]}

  - name: BelfryQueueBehind
    interval: 1m
    input_series:
      - {series: 'belfry_store_up', values: '1x40'}
      - {series: 'belfry_queue_oldest_ready_seconds{queue="mail"}', values: '4000x40'}
      - {series: 'belfry_problems{kind="tasks-late",severity="severe"}', values: '0x9 1x30'}
    promql_expr_test:
      - {expr: *firing, eval_time: 14m, exp_samples: []}
      - {expr: *firing, eval_time: 15m, exp_samples: [{labels: '{alertname="BelfryQueueBehind"}', value: 1}]}

  - name: BelfryTasksFailed
    interval: 1m
    input_series:
      - {series: 'belfry_store_up', values: '1x40'}
      - {series: 'belfry_failed_tasks', values: '3x40'}
    promql_expr_test:
      - {expr: *firing, eval_time: 14m, exp_samples: []}
      - {expr: *firing, eval_time: 15m, exp_samples: [{labels: '{alertname="BelfryTasksFailed"}', value: 1}]}

  - name: BelfryLate
    interval: 1m
    input_series:
      - {series: 'belfry_store_up', values: '1x40'}
      - {series: 'belfry_dispatch_delay_seconds_bucket{le="1"}', values: '0x40'}
      - {series: 'belfry_dispatch_delay_seconds_bucket{le="10"}', values: '0x40'}
      - {series: 'belfry_dispatch_delay_seconds_bucket{le="60"}', values: '0+5x40'}
      - {series: 'belfry_dispatch_delay_seconds_bucket{le="+Inf"}', values: '0+5x40'}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - {expr: *firing, eval_time: 11m, exp_samples: [{labels: '{alertname="BelfryLate"}', value: 1}]}

  - name: BelfryFull
    interval: 1m
    input_series:
      - {series: 'belfry_store_up', values: '1x40'}
      - {series: 'belfry_running', values: '19x40'}
      - {series: 'belfry_slots', values: '20x40'}
    promql_expr_test:
      - {expr: *firing, eval_time: 14m, exp_samples: []}
      - {expr: *firing, eval_time: 15m, exp_samples: [{labels: '{alertname="BelfryFull"}', value: 1}]}

  - name: BelfryStoreNearlyFull
    interval: 1m
    input_series:
      - {series: 'belfry_store_up', values: '1x40'}
      - {series: 'belfry_store_space_low', values: '1x40'}
    promql_expr_test:
      - {expr: *firing, eval_time: 4m, exp_samples: []}
      - {expr: *firing, eval_time: 5m, exp_samples: [{labels: '{alertname="BelfryStoreNearlyFull"}', value: 1}]}

  - name: BelfryArchiveFailing
    interval: 1m
    input_series:
      - {series: 'belfry_store_up', values: '1x40'}
      - {series: 'belfry_archive_failing_pods{problem="upload"}', values: '2x40'}
      - {series: 'belfry_archive_failing_pods{problem="expiry"}', values: '0x40'}
    promql_expr_test:
      - {expr: *firing, eval_time: 4m, exp_samples: []}
      - {expr: *firing, eval_time: 5m, exp_samples: [{labels: '{alertname="BelfryArchiveFailing"}', value: 1}]}

  - name: runs that wait in a group raise no alert
    interval: 1m
    input_series:
      - {series: 'belfry_store_up', values: '1x40'}
      - {series: 'belfry_start_delay_seconds_bucket{le="1"}', values: '0x40'}
      - {series: 'belfry_start_delay_seconds_bucket{le="10"}', values: '0x40'}
      - {series: 'belfry_start_delay_seconds_bucket{le="60"}', values: '0+5x40'}
      - {series: 'belfry_start_delay_seconds_bucket{le="+Inf"}', values: '0+5x40'}
      - {series: 'belfry_dispatch_delay_seconds_bucket{le="1"}', values: '0+5x40'}
      - {series: 'belfry_dispatch_delay_seconds_bucket{le="10"}', values: '0+5x40'}
      - {series: 'belfry_dispatch_delay_seconds_bucket{le="60"}', values: '0+5x40'}
      - {series: 'belfry_dispatch_delay_seconds_bucket{le="+Inf"}', values: '0+5x40'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 30m, exp_samples: []}

  - name: BelfryProblem
    interval: 1m
    input_series:
      - {series: 'belfry_store_up', values: '1x40'}
      - {series: 'belfry_problems{kind="store-members",severity="severe"}', values: '1x40'}
    promql_expr_test:
      - {expr: *firing, eval_time: 4m, exp_samples: []}
      - {expr: *firing, eval_time: 5m, exp_samples: [{labels: '{alertname="BelfryProblem"}', value: 1}]}

  - name: a campaign that fills the pods raises no alert
    interval: 1m
    input_series:
      - {series: 'belfry_store_up', values: '1x40'}
      - {series: 'belfry_overdue_tasks', values: '1000x40'}
      - {series: 'belfry_queue_oldest_ready_seconds{queue="mail"}', values: '4000+60x40'}
      - {series: 'belfry_running', values: '20x40'}
      - {series: 'belfry_slots', values: '20x40'}
      - {series: 'belfry_dispatch_delay_seconds_bucket{le="60"}', values: '0x40'}
      - {series: 'belfry_dispatch_delay_seconds_bucket{le="+Inf"}', values: '0+5x40'}
      - {series: 'belfry_problems{kind="pod-full",severity="notice"}', values: '4x40'}
      - {series: 'belfry_problems{kind="tasks-growing",severity="severe"}', values: '0x40'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 30m, exp_samples: []}
