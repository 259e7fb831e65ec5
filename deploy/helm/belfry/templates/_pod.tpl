{{/* The pod template of both the StatefulSet and the Deployment. */}}
{{- define "belfry.pod" -}}
{{- $raft := eq .Values.backend.type "raft" -}}
metadata:
  labels:
    app: {{ include "belfry.name" . | quote }}
    {{- with .Values.podLabels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- with .Values.podAnnotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  # No preStop hook is needed, because a pod drains on SIGTERM. It finishes the runs that cannot be
  # repeated, unless --drain sets a limit. It then exits at most 10 seconds after that limit.
  terminationGracePeriodSeconds: {{ if kindIs "invalid" .Values.drainSeconds }}21600{{ else }}{{ add .Values.drainSeconds 30 }}{{ end }}
  automountServiceAccountToken: false
  enableServiceLinks: false # service links would add environment variables that start with BELFRY_
  securityContext:
    runAsNonRoot: true
    {{- if and $raft (not .Values.raft.omitFSGroup) }}
    fsGroup: 65532
    {{- end }}
    seccompProfile: {type: RuntimeDefault}
  {{- with .Values.serviceAccountName }}
  serviceAccountName: {{ quote . }}
  {{- end }}
  {{- with .Values.image.pullSecrets }}
  imagePullSecrets:
    {{- range . }}
    - name: {{ quote . }}
    {{- end }}
  {{- end }}
  {{- include "belfry.placement" . | nindent 2 }}
  containers:
    - {{ include "belfry.container" . | indent 6 | trim }}
  volumes:
    {{- if $raft }}
    - {name: tmp, emptyDir: {}}
    - name: secret
      secret:
        secretName: {{ include "belfry.secretName" . | quote }}
        items:
          - {key: {{ quote .Values.existingSecret.raftKey }}, path: secret}
          {{- with .Values.existingSecret.raftSecondKey }}
          - {key: {{ quote . }}, path: second-secret}
          {{- end }}
    {{- else }}
    - {name: scratch, emptyDir: {}}
    {{- end }}
    {{- with include "belfry.jobsConfigMap" . }}
    - {name: jobs, configMap: {name: {{ quote . }}}}
    {{- end }}
    {{- with .Values.extraVolumes }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end -}}

{{/* The fields of the pod spec that choose a node. */}}
{{- define "belfry.placement" -}}
{{- $selector := include "belfry.selector" . -}}
{{- if ne .Values.backend.type "raft" -}}
topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: kubernetes.io/hostname
    whenUnsatisfiable: ScheduleAnyway
    labelSelector: {matchLabels: {{ $selector }}}
{{- else -}}
affinity:
  podAntiAffinity:
    {{- if eq .Values.raft.antiAffinity "required" }}
    requiredDuringSchedulingIgnoredDuringExecution:
      - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {{ $selector }}}}
    {{- else }}
    preferredDuringSchedulingIgnoredDuringExecution:
      - weight: 100
        podAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {{ $selector }}}}
    {{- end }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}
