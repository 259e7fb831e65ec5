# The values of deploy/kubernetes/monitoring.
image: {repository: belfry}
backend: {type: redis}
existingSecret: {readTokenKey: read-token}
serviceMonitor: {enabled: true}
