# Generated from the Helm chart with deploy/helm/values/raft.yaml by `make manifests`. DO NOT EDIT.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: "belfry"
  labels:
    app: "belfry"
    app.kubernetes.io/name: belfry
    app.kubernetes.io/instance: "belfry"
spec:
  serviceName: "belfry"
  replicas: 3
  podManagementPolicy: Parallel # the first pod cannot bootstrap the cluster until a second pod is running
  minReadySeconds: 10
  selector: {matchLabels: {app: "belfry"}}
  template:
    metadata:
      labels:
        app: "belfry"
    spec:
      # No preStop hook is needed, because a pod drains on SIGTERM. It finishes the runs that cannot be
      # repeated, unless --drain sets a limit. It then exits at most 10 seconds after that limit.
      terminationGracePeriodSeconds: 21600
      automountServiceAccountToken: false
      enableServiceLinks: false # service links would add environment variables that start with BELFRY_
      securityContext:
        runAsNonRoot: true
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: "belfry"}}}
      containers:
        - name: pod
          image: "belfry"
          args:
            - pod
            - --http
            - 0.0.0.0:8080
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: RAFT_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            # The three hosts are seeds for any number of replicas. Each pod advertises its name in the headless
            # Service, in a form that resolves from every namespace.
            - name: BELFRY_BACKEND
              value: "raft://belfry-0.belfry.$(RAFT_NAMESPACE).svc:7000,\
                belfry-1.belfry.$(RAFT_NAMESPACE).svc:7000,\
                belfry-2.belfry.$(RAFT_NAMESPACE).svc:7000?\
                advertise=$(POD_NAME).belfry.$(RAFT_NAMESPACE).svc:7000&\
                dir=/var/lib/belfry/raft&secret_file=/run/secrets/belfry/secret&leave=false"
            - {name: BELFRY_HTTP_TOKEN, valueFrom: {secretKeyRef: {name: "belfry", key: "token"}}}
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
            requests:
              cpu: 100m
              memory: 256Mi
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: /var/lib/belfry}
            - {name: tmp, mountPath: /tmp}
            - {name: secret, mountPath: /run/secrets/belfry, readOnly: true}
      volumes:
        - {name: tmp, emptyDir: {}}
        - name: secret
          secret:
            secretName: "belfry"
            items:
              - {key: "secret", path: secret}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: "5Gi"}}
