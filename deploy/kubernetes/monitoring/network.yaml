# Generated from the Helm chart with deploy/helm/values/monitoring.yaml by `make manifests`. DO NOT EDIT.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: belfry-monitoring
  labels:
    app: "belfry"
    app.kubernetes.io/name: belfry
    app.kubernetes.io/instance: "belfry"
spec:
  podSelector: {matchLabels: {app: "belfry"}}
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: "monitoring"}}
      ports: [{port: http}]
