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

  - name: BelfryProblem
    interval: 1m
    input_series:
      - {series: 'belfry_store_up', values: '1x40'}
      - {series: 'belfry_problems{kind="job-hung",severity="severe"}', values: '3x40'}
    promql_expr_test:
      - {expr: *firing, eval_time: 4m, exp_samples: []}
      - {expr: *firing, eval_time: 5m, exp_samples: [{labels: '{alertname="BelfryProblem"}', value: 1}]}

  - name: BelfryNotice
    interval: 1m
    input_series:
      - {series: 'belfry_store_up', values: '1x40'}
      - {series: 'belfry_problems{kind="tasks-failed",severity="notice"}', values: '3x40'}
    promql_expr_test:
      - {expr: *firing, eval_time: 14m, exp_samples: []}
      - {expr: *firing, eval_time: 15m, exp_samples: [{labels: '{alertname="BelfryNotice"}', value: 1}]}

  - name: a campaign that fills the pods raises no alert
    interval: 1m
    input_series:
      - {series: 'belfry_store_up', values: '1x40'}
      - {series: 'belfry_overdue_tasks', values: '1000x40'}
      - {series: 'belfry_problems{kind="pod-full",severity="notice"}', values: '4x40'}
      - {series: 'belfry_problems{kind="tasks-stalled",severity="severe"}', values: '0x40'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 30m, exp_samples: []}
