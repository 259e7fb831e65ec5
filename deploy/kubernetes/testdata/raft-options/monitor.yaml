# Generated from the Helm chart with deploy/helm/testdata/raft-options.yaml by `make manifests`. DO NOT EDIT.
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: "cron"
  labels:
    app: cron
    app.kubernetes.io/instance: belfry
    app.kubernetes.io/name: belfry
    release: prometheus
spec:
  selector: {matchLabels: {app: "cron"}}
  endpoints:
    - port: http
      interval: 1m
      authorization: {credentials: {name: "credentials", key: "viewer"}}
