# The values of deploy/kubernetes/raft.
image: {repository: belfry}
