{{- if .Values.serviceMonitor.enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "belfry.name" . | quote }}
  labels:
    {{- merge (dict) (.Values.serviceMonitor.labels | default dict) (include "belfry.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  selector: {matchLabels: {{ include "belfry.selector" . }}}
  endpoints:
    - port: http
      interval: {{ .Values.serviceMonitor.interval }}
      authorization: {credentials: {name: {{ include "belfry.secretName" . | quote }}, key: {{ quote .Values.existingSecret.readTokenKey }}}}
{{- end }}
