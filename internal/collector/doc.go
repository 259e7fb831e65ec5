// Package collector defines the Prometheus metrics, which packages metrics and web export.
package collector
