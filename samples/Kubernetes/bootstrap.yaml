# Founds the cluster. Create it once, by hand, and keep it out of automated deployments: after the loss of all volumes
# it would found an empty cluster. It changes nothing while any node has data.
apiVersion: batch/v1
kind: Job
metadata:
  name: replication-bootstrap
spec:
  backoffLimit: 2
  template:
    metadata:
      labels:
        app.kubernetes.io/name: replication-bootstrap
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1654
        runAsGroup: 1654
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: bootstrap
          image: replication:dev
          imagePullPolicy: IfNotPresent
          # It waits this long for all pods to start.
          args: [bootstrap, --timeout, 10min]
          envFrom:
            - configMapRef:
                name: replication
          env:
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
          resources:
            requests:
              cpu: 100m
              memory: 256Mi
            limits:
              memory: 256Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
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
