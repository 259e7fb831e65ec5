{{/* The environment variables that the chart sets. */}}
{{- define "belfry.env" -}}
{{- $name := include "belfry.name" . -}}
{{- $secret := include "belfry.secretName" . -}}
{{- if eq .Values.backend.type "raft" -}}
{{- /* The variable is not called POD_NAMESPACE, which an installation may have in extraEnv. */ -}}
{{- $domain := printf "%s.$(RAFT_NAMESPACE).svc" $name -}}
- {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
- {name: RAFT_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
# The three hosts are seeds for any number of replicas. Each pod advertises its name in the headless
# Service, in a form that resolves from every namespace.
- name: BELFRY_BACKEND
  value: "raft://{{ $name }}-0.{{ $domain }}:7000,\
    {{ $name }}-1.{{ $domain }}:7000,\
    {{ $name }}-2.{{ $domain }}:7000?\
    advertise=$(POD_NAME).{{ $domain }}:7000&\
    {{- if .Values.existingSecret.raftSecondKey }}
    second_secret_file=/run/secrets/belfry/second-secret&\
    {{- end }}
    {{- with .Values.raft.memoryQuota }}
    memory_quota={{ . }}&\
    {{- end }}
    dir=/var/lib/belfry/raft&secret_file=/run/secrets/belfry/secret&leave=false"
{{- else if .Values.backend.url -}}
- {name: BELFRY_BACKEND, value: {{ quote .Values.backend.url }}}
{{- else -}}
{{ include "belfry.secretVariable" (list "BELFRY_BACKEND" $secret .Values.existingSecret.backendKey) }}
{{- end }}
{{- with .Values.existingSecret.tokenKey }}
{{ include "belfry.secretVariable" (list "BELFRY_HTTP_TOKEN" $secret .) }}
{{- end }}
{{- with .Values.existingSecret.readTokenKey }}
{{ include "belfry.secretVariable" (list "BELFRY_HTTP_READ_TOKEN" $secret .) }}
{{- end }}
{{- if .Values.archive.location }}
{{ include "belfry.archiveEnv" . }}
{{- end }}
{{- end -}}

{{- define "belfry.archiveEnv" -}}
{{- $archive := .Values.archive -}}
- {name: BELFRY_ARCHIVE, value: {{ quote $archive.location }}}
{{- with $archive.maxAge }}
- {name: BELFRY_ARCHIVE_MAX_AGE, value: {{ quote . }}}
{{- end }}
{{- with $archive.maxSize }}
- {name: BELFRY_ARCHIVE_MAX_SIZE, value: {{ quote . }}}
{{- end }}
{{- if hasPrefix "s3://" $archive.location }}
{{- if eq $archive.credentials "metadata" }}
- {name: BELFRY_ARCHIVE_CREDENTIALS, value: metadata}
{{- else }}
{{- $secret := $archive.existingSecret.name | default (include "belfry.secretName" .) }}
{{ include "belfry.secretVariable" (list "BELFRY_ARCHIVE_ACCESS_KEY" $secret $archive.existingSecret.accessKeyKey) }}
{{ include "belfry.secretVariable" (list "BELFRY_ARCHIVE_SECRET_KEY" $secret $archive.existingSecret.secretKeyKey) }}
{{- with $archive.existingSecret.sessionTokenKey }}
{{ include "belfry.secretVariable" (list "BELFRY_ARCHIVE_SESSION_TOKEN" $secret .) }}
{{- end }}
{{- end }}
{{- end }}
{{- end -}}

{{/* A variable whose value is in a Secret. The argument lists the variable's name, the Secret and the key. */}}
{{- define "belfry.secretVariable" -}}
- {name: {{ index . 0 }}, valueFrom: {secretKeyRef: {name: {{ index . 1 | quote }}, key: {{ index . 2 | quote }}}}}
{{- end -}}
