{{- if .Values.jobs.content -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "belfry.jobsConfigMap" . }}
  labels:
    {{- include "belfry.labels" . | nindent 4 }}
data:
  {{ quote .Values.jobs.key }}: {{ toJson .Values.jobs.content }}
{{- end }}
