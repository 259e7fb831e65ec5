# Generated from the Helm chart with deploy/helm/values/store.yaml by `make manifests`. DO NOT EDIT.
# This policy restricts ingress only. Add egress rules to limit what jobs can reach.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: "belfry"
  labels:
    app: "belfry"
    app.kubernetes.io/name: belfry
    app.kubernetes.io/instance: "belfry"
spec:
  podSelector: {matchLabels: {app: "belfry"}}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector: {}
      ports: [{port: http}]
