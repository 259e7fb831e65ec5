// Package collector defines the Prometheus metrics, which package metrics exports and package web serves.
//
// belfry_failed_tasks counts up to 10,000, and belfry_overdue_tasks up to about 1,000.
// belfry_census_age_seconds is 0 without a census, and +Inf until the first one ends. Counters start at 0, so
// that increase() sees the first failure. In a large cluster, only the notable jobs have per-job metrics. A
// job with "keep: -1" that fires more than once a minute has no last success.
package collector
