{{- define "belfry.container" -}}
{{- $raft := eq .Values.backend.type "raft" -}}
{{- /* --http-hosts rejects the pod's IP address, which probes send by default, but accepts localhost. */ -}}
{{- $host := "" -}}
{{- range .Values.extraArgs -}}
  {{- if regexMatch "^--?http-hosts(=|$)" . -}}
    {{- $host = ", httpHeaders: [{name: Host, value: localhost}]" -}}
  {{- end -}}
{{- end -}}
name: pod
image: {{ list .Values.image.repository .Values.image.tag | compact | join ":" | quote }}
{{- with .Values.image.pullPolicy }}
imagePullPolicy: {{ . }}
{{- end }}
args:
  {{- include "belfry.args" . | nindent 2 }}
env:
  {{- include "belfry.env" . | nindent 2 }}
  {{- with .Values.extraEnv }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- with .Values.extraEnvFrom }}
envFrom:
  {{- toYaml . | nindent 2 }}
{{- end }}
ports:
  {{- if $raft }}
  - {name: raft, containerPort: 7000}
  {{- end }}
  - {name: http, containerPort: 8080}
# /healthz responds once the store is open, which for Raft requires a quorum. The pod exits if it
# cannot open the store within 30 s.
startupProbe: {httpGet: {path: /healthz, port: http{{ $host }}}, periodSeconds: 2, failureThreshold: 30}
livenessProbe: {httpGet: {path: /healthz, port: http{{ $host }}}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
readinessProbe: {httpGet: {path: /readyz, port: http{{ $host }}}, periodSeconds: 5, timeoutSeconds: 5}
{{- with .Values.resources }}
# Exec jobs run in this container. Add the resources that they need, and set a memory limit above
# the total.
resources:
  {{- toYaml . | nindent 2 }}
{{- end }}
securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
volumeMounts:
  {{- if $raft }}
  - {name: data, mountPath: /var/lib/belfry}
  - {name: tmp, mountPath: /tmp}
  - {name: secret, mountPath: /run/secrets/belfry, readOnly: true}
  {{- else }}
  - {name: scratch, mountPath: /var/lib/belfry, subPath: work}
  - {name: scratch, mountPath: /tmp, subPath: tmp}
  {{- end }}
  {{- if include "belfry.jobsConfigMap" . }}
  - {name: jobs, mountPath: /etc/belfry/jobs, readOnly: true} # a subPath mount would never be updated
  {{- end }}
  {{- with .Values.extraVolumeMounts }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end -}}

{{- define "belfry.args" -}}
- pod
- --http
- 0.0.0.0:8080
{{- if not (kindIs "invalid" .Values.drainSeconds) }}
- --drain={{ int .Values.drainSeconds }}s
{{- end }}
{{- if include "belfry.jobsConfigMap" . }}
- --jobs-file=/etc/belfry/jobs/{{ .Values.jobs.key }}
- --reload
{{- if .Values.jobs.prune }}
- --prune
{{- end }}
{{- end }}
{{- range .Values.extraArgs }}
- {{ quote . }}
{{- end }}
{{- end -}}
