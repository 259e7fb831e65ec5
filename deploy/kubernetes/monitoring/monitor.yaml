# Generated from the Helm chart with deploy/helm/values/monitoring.yaml by `make manifests`. DO NOT EDIT.
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: "belfry"
  labels:
    app: belfry
    app.kubernetes.io/instance: belfry
    app.kubernetes.io/name: belfry
spec:
  selector: {matchLabels: {app: "belfry"}}
  endpoints:
    - port: http
      interval: 30s
      authorization: {credentials: {name: "belfry", key: "read-token"}}
