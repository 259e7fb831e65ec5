# Generated from the Helm chart with deploy/helm/testdata/raft-options.yaml by `make manifests`. DO NOT EDIT.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: "cron"
  labels:
    app: "cron"
    app.kubernetes.io/name: belfry
    app.kubernetes.io/instance: "belfry"
spec:
  serviceName: "cron"
  replicas: 5
  podManagementPolicy: Parallel # the first pod cannot bootstrap the cluster until a second pod is running
  minReadySeconds: 10
  selector: {matchLabels: {app: "cron"}}
  template:
    metadata:
      labels:
        app: "cron"
        team: platform
      annotations:
        example.com/owner: platform
    spec:
      # No preStop hook is needed, because a pod drains on SIGTERM. It finishes the runs that cannot be
      # repeated, unless --drain sets a limit. It then exits at most 10 seconds after that limit.
      terminationGracePeriodSeconds: 150
      automountServiceAccountToken: false
      enableServiceLinks: false # service links would add environment variables that start with BELFRY_
      securityContext:
        runAsNonRoot: true
        seccompProfile: {type: RuntimeDefault}
      serviceAccountName: "cron"
      imagePullSecrets:
        - name: "registry"
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: "cron"}}}
      priorityClassName: "high"
      nodeSelector:
        kubernetes.io/os: linux
      tolerations:
        - key: dedicated
          operator: Exists
      containers:
        - name: pod
          image: "registry.example:5000/belfry:v1.2.3"
          imagePullPolicy: Always
          args:
            - pod
            - --http
            - 0.0.0.0:8080
            - --drain=120s
            - --jobs-file=/etc/belfry/jobs/jobs.yaml
            - --reload
            - --prune
            - "--queues=mail,default"
            - "--log-format"
            - "json"
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: RAFT_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            # The three hosts are seeds for any number of replicas. Each pod advertises its name in the headless
            # Service, in a form that resolves from every namespace.
            - name: BELFRY_BACKEND
              value: "raft://cron-0.cron.$(RAFT_NAMESPACE).svc:7000,\
                cron-1.cron.$(RAFT_NAMESPACE).svc:7000,\
                cron-2.cron.$(RAFT_NAMESPACE).svc:7000?\
                advertise=$(POD_NAME).cron.$(RAFT_NAMESPACE).svc:7000&\
                second_secret_file=/run/secrets/belfry/second-secret&\
                memory_quota=200MB&\
                dir=/var/lib/belfry/raft&secret_file=/run/secrets/belfry/secret&leave=false"
            - {name: BELFRY_HTTP_TOKEN, valueFrom: {secretKeyRef: {name: "credentials", key: "admin"}}}
            - {name: BELFRY_HTTP_READ_TOKEN, valueFrom: {secretKeyRef: {name: "credentials", key: "viewer"}}}
            - {name: BELFRY_ARCHIVE, value: "s3://logs/belfry?endpoint=http://s3.example:9000&region=eu-west-1"}
            - {name: BELFRY_ARCHIVE_MAX_AGE, value: "30d"}
            - {name: BELFRY_ARCHIVE_MAX_SIZE, value: "1GB"}
            - {name: BELFRY_ARCHIVE_ACCESS_KEY, valueFrom: {secretKeyRef: {name: "bucket", key: "archive-access-key"}}}
            - {name: BELFRY_ARCHIVE_SECRET_KEY, valueFrom: {secretKeyRef: {name: "bucket", key: "archive-secret-key"}}}
            - {name: BELFRY_ARCHIVE_SESSION_TOKEN, valueFrom: {secretKeyRef: {name: "bucket", key: "session"}}}
            - name: TZ
              value: Europe/Berlin
          envFrom:
            - secretRef:
                name: handlers
          ports:
            - {name: raft, containerPort: 7000}
            - {name: http, containerPort: 8080}
          # /healthz responds once the store is open, which for Raft requires a quorum. The pod exits if it
          # cannot open the store within 30 s.
          startupProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 2, failureThreshold: 30}
          livenessProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
          readinessProbe: {httpGet: {path: /readyz, port: http}, periodSeconds: 5, timeoutSeconds: 5}
          # Exec jobs run in this container. Add the resources that they need, and set a memory limit above
          # the total.
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 100m
              memory: 256Mi
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: /var/lib/belfry}
            - {name: tmp, mountPath: /tmp}
            - {name: secret, mountPath: /run/secrets/belfry, readOnly: true}
            - {name: jobs, mountPath: /etc/belfry/jobs, readOnly: true} # a subPath mount would never be updated
      volumes:
        - {name: tmp, emptyDir: {}}
        - name: secret
          secret:
            secretName: "credentials"
            items:
              - {key: "raft", path: secret}
              - {key: "raft-next", path: second-secret}
        - {name: jobs, configMap: {name: "cron-jobs"}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        storageClassName: "ssd"
        resources: {requests: {storage: "20Gi"}}
