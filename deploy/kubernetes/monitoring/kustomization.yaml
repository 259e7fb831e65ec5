# Lets the Prometheus Operator scrape the metrics. Prometheus must run in the "monitoring" namespace.
#
# WARNING: Prometheus gets the admin token, which can run programs on the pods. To give it a viewer's
# token instead, add the patch from the Kustomize section of docs/operations/kubernetes.md.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [monitor.yaml, network.yaml]
