# Lets the Prometheus Operator scrape the metrics. Prometheus must run in the "monitoring" namespace.
#
# Prometheus reads its token from the key read-token of the Secret. Create the token with:
#   kubectl exec service/belfry -- belfry token create prometheus --role viewer
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [monitor.yaml, network.yaml]
