{{- if and .Values.serviceMonitor.enabled .Values.networkPolicy.enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "belfry.name" . }}-monitoring
  labels:
    {{- include "belfry.labels" . | nindent 4 }}
spec:
  podSelector: {matchLabels: {{ include "belfry.selector" . }}}
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: {{ quote .Values.serviceMonitor.prometheusNamespace }}}}
      ports: [{port: http}]
{{- end }}
