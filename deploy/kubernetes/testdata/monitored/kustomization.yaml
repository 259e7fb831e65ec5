# The example from docs/operations/kubernetes.md.
resources: [../../store]
components: [../../monitoring]
images: [{name: belfry, newName: registry.example/belfry, newTag: v1.2.3}]
