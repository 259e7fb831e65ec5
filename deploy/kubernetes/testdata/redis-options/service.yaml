# Generated from the Helm chart with deploy/helm/testdata/redis-options.yaml by `make manifests`. DO NOT EDIT.
# Exposes the dashboard, API and metrics. For local access, run:
#   kubectl port-forward service/belfry 8080
apiVersion: v1
kind: Service
metadata:
  name: "belfry"
  labels:
    app: "belfry"
    app.kubernetes.io/name: belfry
    app.kubernetes.io/instance: "belfry"
spec:
  selector: {app: "belfry"}
  ports: [{name: http, port: 8080, targetPort: http}]
