# Generated from the Helm chart with deploy/helm/testdata/raft-options.yaml by `make manifests`. DO NOT EDIT.
apiVersion: v1
kind: ConfigMap
metadata:
  name: cron-jobs
  labels:
    app: "cron"
    app.kubernetes.io/name: belfry
    app.kubernetes.io/instance: "belfry"
data:
  "jobs.yaml": "name: chart\njobs:\n  - {id: hello, schedule: every 1h, handler: log, payload: {message: \"{{ not a template }}\"}}\n"
