# Three nodes. They need the Secret replication-tls, and wait until bootstrap.yaml has run once. See docs/operate/kubernetes.md.
apiVersion: v1
kind: ConfigMap
metadata:
  name: replication
data:
  STATEFULSET: replication
  PEER_SERVICE: replication-peers
  # The number of replicas at the bootstrap. Keep it when you scale.
  FOUNDERS: "3"
---
# Gives each pod a stable name. Nodes must find each other before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  name: replication-peers
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: replication
  ports:
    - name: grpc
      port: 7001
      targetPort: grpc
---
# For clients. It leads only to ready nodes.
apiVersion: v1
kind: Service
metadata:
  name: replication
spec:
  selector:
    app.kubernetes.io/name: replication
  ports:
    - name: grpc
      port: 7001
      targetPort: grpc
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: replication
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: replication
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: replication
spec:
  replicas: 3
  serviceName: replication-peers
  # No node is ready without a majority, so an ordered start would never get past the first pod.
  podManagementPolicy: Parallel
  # With parallel pods, a rolling update would stop one pod while another is down. The script `rollout` restarts them.
  updateStrategy:
    type: OnDelete
  # Longer than the usual DNS cache of 30 s: every peer must know a pod's new address before the next pod stops.
  minReadySeconds: 35
  selector:
    matchLabels:
      app.kubernetes.io/name: replication
  template:
    metadata:
      labels:
        app.kubernetes.io/name: replication
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # The pause of preStop, and at most 10 s for the node's own shutdown.
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 1654
        runAsGroup: 1654
        fsGroup: 1654
        # OnRootMismatch would miss files that root wrote later, as in a restore from another pod.
        fsGroupChangePolicy: Always
        seccompProfile:
          type: RuntimeDefault
      # Preferences, so that the sample also starts on one machine. Use DoNotSchedule in production.
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: replication
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: replication
      containers:
        - name: node
          image: replication:dev
          imagePullPolicy: IfNotPresent
          # Port 8080 serves probes and metrics to everyone. The dashboard stays closed.
          args: [run, --http, "0.0.0.0:8080", --http-anonymous, metrics, --require-client-certificate, "true"]
          envFrom:
            - configMapRef:
                name: replication
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
          ports:
            - name: grpc
              containerPort: 7001
            - name: http
              containerPort: 8080
          startupProbe:
            httpGet:
              path: /health/live
              port: http
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 150
          livenessProbe:
            httpGet:
              path: /health/live
              port: http
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # Several failures in a row, because an election makes every node unready for a moment.
          readinessProbe:
            httpGet:
              path: /health/ready
              port: http
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
          lifecycle:
            # Lets the Service drop this pod first. SIGTERM follows, and the node then transfers its leadership.
            preStop:
              sleep:
                seconds: 5
          # Cache sizes are derived from the memory limit. There is no CPU limit: throttling delays heartbeats.
          resources:
            requests:
              cpu: 500m
              memory: 1Gi
            limits:
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /data
            - name: tls
              mountPath: /tls
              readOnly: true
            - name: tmp
              mountPath: /tmp
      volumes:
        - name: tls
          secret:
            secretName: replication-tls
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 20Gi
