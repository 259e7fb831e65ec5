# The example from docs/operations/kubernetes.md.
resources: [../../store]
components: [../../monitoring]
images: [{name: belfry, newName: registry.example/belfry, newTag: v1.2.3}]
patches:
  - target: {kind: ServiceMonitor}
    patch: "- {op: replace, path: /spec/endpoints/0/authorization/credentials/key, value: read-token}"
