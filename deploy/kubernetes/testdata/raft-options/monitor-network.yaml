# Generated from the Helm chart with deploy/helm/testdata/raft-options.yaml by `make manifests`. DO NOT EDIT.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: cron-monitoring
  labels:
    app: "cron"
    app.kubernetes.io/name: belfry
    app.kubernetes.io/instance: "belfry"
spec:
  podSelector: {matchLabels: {app: "cron"}}
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: "metrics"}}
      ports: [{port: http}]
