# The guide to this chart is docs/operations/kubernetes.md in belfry's repository.

image:
  repository: "" # required: build the Dockerfile and push the image to your registry
  tag: ""
  pullPolicy: "" # empty selects the default of Kubernetes
  pullSecrets: [] # names of Secrets

# The name of all objects. The default is the release name, followed by "-belfry" unless it contains "belfry".
# With Raft, it cannot change after installation.
fullnameOverride: ""

replicas: 3 # with Redis or etcd, null leaves the number to an autoscaler

backend:
  # "raft" creates a StatefulSet that stores the jobs itself. "redis" and "etcd" create a Deployment.
  type: raft
  # The URL of Redis or etcd. Leave it empty if it has a password: the pods then read existingSecret.backendKey.
  url: ""

raft:
  # The storage values cannot change after installation.
  storageSize: 5Gi
  storageClassName: "" # empty selects the default class; use block storage, not NFS
  # The size of the data at which new jobs and tasks are refused, as in 500MB or 2GiB. If it is empty, the quota
  # follows from the volume's size and from the memory limit in resources, or else the node's memory.
  memoryQuota: ""
  antiAffinity: required # "preferred" lets members share a node, whose failure can then lose the quorum
  omitFSGroup: false # true leaves the group of the volume to the platform, as OpenShift requires

# The chart creates no Secret. Create this one before you install the chart.
existingSecret:
  name: "" # the default is the name of the other objects
  tokenKey: token # the shared admin token; if empty, add --http-require-token or --http-guarded to extraArgs
  readTokenKey: "" # a read-only token, which serviceMonitor requires
  raftKey: secret # Raft's shared secret of at least 32 bytes
  raftSecondKey: "" # another secret that Raft accepts, during a rotation
  backendKey: backend # the URL of Redis or etcd, unless backend.url is set

# A job file that the pods import at startup and whenever it changes. Set either content or existingConfigMap.
jobs:
  content: "" # as in --set-file jobs.content=jobs.yaml
  existingConfigMap: ""
  key: jobs.yaml # the file's key in the ConfigMap
  prune: false # delete the jobs that you remove from the file

archive:
  location: "" # s3://BUCKET/PREFIX?region=REGION, or a shared directory in extraVolumeMounts; empty disables the archive
  maxAge: "" # as in 90d; empty selects belfry's default
  maxSize: "" # as in 10GB; empty selects belfry's default
  credentials: secret # for S3: "secret" reads the keys below, and "metadata" uses the cloud's workload identity
  existingSecret:
    name: "" # the default is existingSecret.name
    accessKeyKey: archive-access-key
    secretKeyKey: archive-secret-key
    sessionTokenKey: "" # only for temporary keys

# The most seconds that a stopping pod waits for running jobs. The termination grace period is 30 seconds
# longer. By default, a pod gets up to six hours to finish the runs that cannot be repeated.
drainSeconds: null

# Exec jobs run in the pod's container. Add the resources that they need, and set a memory limit above the total.
resources:
  requests: {cpu: 100m, memory: 256Mi}

podDisruptionBudget:
  enabled: true
  maxUnavailable: 1

networkPolicy:
  enabled: true
  httpFrom: [{podSelector: {}}] # the peers that may reach the HTTP port; the default is all pods in the release's namespace
  raftFrom: [] # more peers that may reach the Raft port, such as clients in other namespaces

serviceMonitor:
  enabled: false # requires the Prometheus Operator
  interval: 30s
  labels: {} # kube-prometheus-stack selects by {release: ITS-RELEASE-NAME}
  prometheusNamespace: monitoring # the network policy admits this namespace

extraArgs: [] # more flags for belfry pod, as in ["--queues=mail,default"]
extraEnv: []
extraEnvFrom: []
extraVolumes: []
extraVolumeMounts: []

serviceAccountName: "" # an existing ServiceAccount
priorityClassName: ""
podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
