# Generated from the Helm chart with deploy/helm/testdata/redis-options.yaml by `make manifests`. DO NOT EDIT.
resources: [deployment.yaml, service.yaml]
