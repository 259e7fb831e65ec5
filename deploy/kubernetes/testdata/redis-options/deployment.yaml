# Generated from the Helm chart with deploy/helm/testdata/redis-options.yaml by `make manifests`. DO NOT EDIT.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: "belfry"
  labels:
    app: "belfry"
    app.kubernetes.io/name: belfry
    app.kubernetes.io/instance: "belfry"
spec:
  minReadySeconds: 10
  strategy: {rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}
  selector: {matchLabels: {app: "belfry"}}
  template:
    metadata:
      labels:
        app: "belfry"
    spec:
      # No preStop hook is needed, because a pod drains on SIGTERM. It finishes the runs that cannot be
      # repeated, unless --drain sets a limit. It then exits at most 10 seconds after that limit.
      terminationGracePeriodSeconds: 30
      automountServiceAccountToken: false
      enableServiceLinks: false # service links would add environment variables that start with BELFRY_
      securityContext:
        runAsNonRoot: true
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app: "belfry"}}
      containers:
        - name: pod
          image: "belfry"
          args:
            - pod
            - --http
            - 0.0.0.0:8080
            - --drain=0s
            - --jobs-file=/etc/belfry/jobs/team.yaml
            - --reload
            - "--http-require-token"
          env:
            - {name: BELFRY_BACKEND, value: "redis://redis.example:6379/0"}
            - {name: BELFRY_ARCHIVE, value: "/mnt/shared/archive"}
          ports:
            - {name: http, containerPort: 8080}
          # /healthz responds once the store is open, which for Raft requires a quorum. The pod exits if it
          # cannot open the store within 30 s.
          startupProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 2, failureThreshold: 30}
          livenessProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
          readinessProbe: {httpGet: {path: /readyz, port: http}, periodSeconds: 5, timeoutSeconds: 5}
          # Exec jobs run in this container. Add the resources that they need, and set a memory limit above
          # the total.
          resources:
            requests:
              cpu: 100m
              memory: 256Mi
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: scratch, mountPath: /var/lib/belfry, subPath: work}
            - {name: scratch, mountPath: /tmp, subPath: tmp}
            - {name: jobs, mountPath: /etc/belfry/jobs, readOnly: true} # a subPath mount would never be updated
            - mountPath: /mnt/shared
              name: shared
      volumes:
        - {name: scratch, emptyDir: {}}
        - {name: jobs, configMap: {name: "team-jobs"}}
        - name: shared
          persistentVolumeClaim:
            claimName: shared
