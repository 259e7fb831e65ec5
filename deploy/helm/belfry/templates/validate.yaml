{{/* This file creates no object. It checks the rules between values, which values.schema.json cannot explain. */}}

{{- $name := include "belfry.name" . }}
{{- $raft := eq .Values.backend.type "raft" }}
{{- $replicas := int .Values.replicas }}

{{- if not .Values.image.repository }}
  {{- fail "image.repository is empty, and belfry has no public image; build the Dockerfile, push the image and set its name" }}
{{- end }}
{{- if and .Values.image.tag (regexMatch ":[^/]*$" .Values.image.repository) }}
  {{- fail "image.repository already has a tag or digest; remove it, or leave image.tag empty" }}
{{- end }}

{{/* A Service needs a DNS label, and a StatefulSet appends 11 characters to its name in a label of its pods. */}}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,50}[a-z0-9])?$" $name) }}
  {{- fail (printf "%q cannot name the objects; set fullnameOverride to at most 52 lowercase letters, digits and hyphens, starting with a letter" $name) }}
{{- end }}
{{- if hasKey (.Values.podLabels | default dict) "app" }}
  {{- fail "podLabels sets \"app\", which selects the pods; remove the label, or set fullnameOverride" }}
{{- end }}

{{/* Backend */}}
{{- with .Values.backend.url }}
  {{- if $raft }}
    {{- fail "backend.url is set, but the chart builds the URL for Raft itself; remove backend.url, or set backend.type to redis or etcd" }}
  {{- end }}
  {{- if not (regexMatch (printf "^%ss?([+][a-z]+)?://" $.Values.backend.type) .) }}
    {{- fail (printf "backend.url does not match backend.type; use a URL that starts with %s://, or change backend.type" $.Values.backend.type) }}
  {{- end }}
  {{- if regexMatch "://[^/]*:[^/]*@|password=" . }}
    {{- fail "backend.url has a password, which the Deployment would expose; remove backend.url, and put the URL in the Secret under existingSecret.backendKey" }}
  {{- end }}
{{- end }}
{{- if and $raft (kindIs "invalid" .Values.replicas) }}
  {{- fail "replicas is null, so Kubernetes would scale Raft to one pod and lose the quorum; set replicas, and autoscale a Deployment of Raft clients instead" }}
{{- end }}
{{- if and (not $raft) (or .Values.existingSecret.raftSecondKey .Values.networkPolicy.raftFrom) }}
  {{- fail "existingSecret.raftSecondKey and networkPolicy.raftFrom apply only to Raft; remove them, or set backend.type to raft" }}
{{- end }}
{{- if and $raft (lt $replicas 3) }}
  {{- fail (printf "replicas is %d, but Raft needs three members to survive a failure; use at least 3, or set backend.type to redis or etcd" $replicas) }}
{{- end }}
{{- if and $raft .Values.podDisruptionBudget.enabled }}
  {{- $tolerated := ternary 2 1 (ge $replicas 5) }}
  {{- if gt (int .Values.podDisruptionBudget.maxUnavailable) $tolerated }}
    {{- fail (printf "podDisruptionBudget.maxUnavailable would let evictions take the quorum of %d Raft members; use at most %d" $replicas $tolerated) }}
  {{- end }}
{{- end }}

{{/* Job file */}}
{{- if and .Values.jobs.content .Values.jobs.existingConfigMap }}
  {{- fail "jobs.content and jobs.existingConfigMap are both set, but a pod imports one file; remove one of them" }}
{{- end }}
{{- if and .Values.jobs.prune (not (include "belfry.jobsConfigMap" .)) }}
  {{- fail "jobs.prune requires a job file; set jobs.content or jobs.existingConfigMap" }}
{{- end }}
{{- if regexMatch "^[^\\s{]+$" .Values.jobs.content }}
  {{- fail "jobs.content looks like a file name, but it must be the file's text; use --set-file jobs.content=FILE" }}
{{- end }}

{{/* Archive */}}
{{- $archive := .Values.archive }}
{{- if not $archive.location }}
  {{- if or $archive.maxAge $archive.maxSize $archive.existingSecret.name }}
    {{- fail "the archive has settings but no location; set archive.location to s3://BUCKET/PREFIX" }}
  {{- end }}
{{- else if regexMatch "^s3://[^/]*@" $archive.location }}
  {{- fail "archive.location has credentials; remove them, and put the keys in the Secret that archive.existingSecret names" }}
{{- else if not (regexMatch "^s3://[^/?]" $archive.location) }}
  {{- $mounted := false }}
  {{- range .Values.extraVolumeMounts }}
    {{- if hasPrefix (printf "%s/" (clean .mountPath)) (printf "%s/" (clean $archive.location)) }}
      {{- $mounted = true }}
    {{- end }}
  {{- end }}
  {{- if not $mounted }}
    {{- fail "archive.location is neither a bucket nor a mounted directory; use s3://BUCKET/PREFIX, or mount a shared volume there with extraVolumes and extraVolumeMounts" }}
  {{- end }}
{{- end }}

{{/* Flags and variables that the chart controls */}}
{{- $remedies := dict
  "backend" "set backend.type and backend.url"
  "drain" "set drainSeconds"
  "jobs-file" "set jobs.content or jobs.existingConfigMap"
  "reload" "set jobs.content or jobs.existingConfigMap"
  "prune" "set jobs.prune"
  "archive" "set archive.location"
  "archive-max-age" "set archive.maxAge"
  "archive-max-size" "set archive.maxSize"
  "http" "use port 8080, which the Service and the probes expect"
  "http-cert-file" "terminate TLS at an ingress, because the probes use plain HTTP"
}}
{{- $flags := list }}
{{- range .Values.extraArgs }}
  {{- $flag := regexFind "^--?[a-z-]+" . | trimAll "-" }}
  {{- $flags = append $flags $flag }}
  {{- with get $remedies $flag }}
    {{- fail (printf "extraArgs has --%s, which conflicts with the chart; remove the flag and %s" $flag .) }}
  {{- end }}
{{- end }}
{{- $chartEnv := include "belfry.env" . | fromYamlArray }}
{{- range $extra := .Values.extraEnv }}
  {{- range $chartEnv }}
    {{- if eq .name $extra.name }}
      {{- fail (printf "extraEnv sets %s, which the chart also sets; remove it, and use the values backend, existingSecret or archive" .name) }}
    {{- end }}
  {{- end }}
{{- end }}

{{/* Authentication */}}
{{- $sharedToken := or .Values.existingSecret.tokenKey .Values.existingSecret.readTokenKey }}
{{- $guarded := has "http-guarded" $flags }}
{{- if and $guarded $sharedToken }}
  {{- fail "--http-guarded cannot be combined with a shared token; set existingSecret.tokenKey and existingSecret.readTokenKey to \"\"" }}
{{- end }}
{{- if and $guarded .Values.networkPolicy.enabled (has (dict "podSelector" dict) (.Values.networkPolicy.httpFrom | default list)) }}
  {{- fail "with --http-guarded, any pod in the namespace could bypass the proxy; set networkPolicy.httpFrom to the proxy's pods" }}
{{- end }}
{{- if not (or $sharedToken $guarded (has "http-require-token" $flags)) }}
  {{- fail "the HTTP port would have no authentication; set existingSecret.tokenKey, or add --http-require-token or --http-guarded to extraArgs" }}
{{- end }}
{{- if and .Values.serviceMonitor.enabled $guarded (not (has "http-user-header" $flags)) }}
  {{- fail "with --http-guarded, any pod in the namespace of Prometheus could use the whole API without a token; disable serviceMonitor and scrape through the proxy" }}
{{- end }}
{{- if and .Values.serviceMonitor.enabled (has "http-hosts" $flags) }}
  {{- fail "--http-hosts would reject the scrapes, which address each pod by its IP address; remove the flag, or disable serviceMonitor" }}
{{- end }}
{{- if and .Values.serviceMonitor.enabled (has .Values.existingSecret.readTokenKey (list "" .Values.existingSecret.tokenKey)) }}
  {{- fail "the ServiceMonitor has no token of its own to scrape with; add a second token to the Secret and set existingSecret.readTokenKey to its key, or disable serviceMonitor and scrape with a named token" }}
{{- end }}
