{{- if eq .Values.backend.type "raft" -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "belfry.metadata" . | nindent 2 }}
spec:
  serviceName: {{ include "belfry.name" . | quote }}
  replicas: {{ int .Values.replicas }}
  podManagementPolicy: Parallel # the first pod cannot bootstrap the cluster until a second pod is running
  minReadySeconds: 10
  selector: {matchLabels: {{ include "belfry.selector" . }}}
  template:
    {{- include "belfry.pod" . | nindent 4 }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.raft.storageClassName }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources: {requests: {storage: {{ quote .Values.raft.storageSize }}}}
{{- end }}
