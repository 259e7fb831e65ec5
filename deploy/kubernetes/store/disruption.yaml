# Generated from the Helm chart with deploy/helm/values/store.yaml by `make manifests`. DO NOT EDIT.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: "belfry"
  labels:
    app: "belfry"
    app.kubernetes.io/name: belfry
    app.kubernetes.io/instance: "belfry"
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: "belfry"}}
