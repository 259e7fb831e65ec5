# Generated from the Helm chart with deploy/helm/testdata/raft-options.yaml by `make manifests`. DO NOT EDIT.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: "cron"
  labels:
    app: "cron"
    app.kubernetes.io/name: belfry
    app.kubernetes.io/instance: "belfry"
spec:
  maxUnavailable: 2
  selector: {matchLabels: {app: "cron"}}
