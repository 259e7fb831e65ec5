# The values of deploy/kubernetes/store. The Secret holds the backend's URL, so the manifests also suit etcd.
image: {repository: belfry}
backend: {type: redis}
resources: {requests: {memory: 128Mi}}
