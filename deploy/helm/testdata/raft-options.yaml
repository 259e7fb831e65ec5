# Raft, with an inline job file, an S3 archive and most other options.
image: {repository: "registry.example:5000/belfry", tag: v1.2.3, pullPolicy: Always, pullSecrets: [registry]}
fullnameOverride: cron
replicas: 5
raft: {storageSize: 20Gi, storageClassName: ssd, memoryQuota: 200MB, antiAffinity: preferred, omitFSGroup: true}
existingSecret: {name: credentials, tokenKey: admin, readTokenKey: viewer, raftKey: raft, raftSecondKey: raft-next}
jobs:
  prune: true
  content: |
    name: chart
    jobs:
      - {id: hello, schedule: every 1h, handler: log, payload: {message: "{{ not a template }}"}}
archive:
  location: s3://logs/belfry?endpoint=http://s3.example:9000&region=eu-west-1
  maxAge: 30d
  maxSize: 1GB
  existingSecret: {name: bucket, sessionTokenKey: session}
drainSeconds: 120
resources: {limits: {memory: 1Gi}}
podDisruptionBudget: {maxUnavailable: 2}
networkPolicy:
  raftFrom: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: shop}}}]
  httpFrom: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: ingress}}}]
serviceMonitor: {enabled: true, interval: 1m, labels: {release: prometheus}, prometheusNamespace: metrics}
extraArgs: ["--queues=mail,default", --log-format, json]
extraEnv: [{name: TZ, value: Europe/Berlin}]
extraEnvFrom: [{secretRef: {name: handlers}}]
serviceAccountName: cron
priorityClassName: high
podAnnotations: {example.com/owner: platform}
podLabels: {team: platform}
nodeSelector: {kubernetes.io/os: linux}
tolerations: [{key: dedicated, operator: Exists}]
