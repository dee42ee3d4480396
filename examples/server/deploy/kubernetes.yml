# Three nodes on Kubernetes, with certificates. ../handbook/kubernetes.md makes the secret "kommander-certificates".
apiVersion: v1
kind: Service
metadata:
  name: kommander
  labels: {app: kommander}
spec:
  clusterIP: None # each node has a name of its own: kommander-0.kommander
  publishNotReadyAddresses: true # nodes find each other before they are ready
  selector: {app: kommander}
  ports:
    - {name: raft, port: 4000}
    - {name: clients, port: 7101}
    - {name: http, port: 8080}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: kommander
spec:
  maxUnavailable: 1 # a majority remains
  selector:
    matchLabels: {app: kommander}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kommander
spec:
  serviceName: kommander
  replicas: 3
  podManagementPolicy: Parallel # a new cluster starts once all initial members run
  selector:
    matchLabels: {app: kommander}
  template:
    metadata:
      labels: {app: kommander}
    spec:
      terminationGracePeriodSeconds: 15 # the node transfers its leaderships and exits within ten seconds
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: kommander}
      containers:
        - name: server
          image: kommander:0.9.0
          # The server raises its limit of open files to 65,536, or to the hard limit of the container runtime.
          args:
            - --cluster-id=ledger
            - --initial-members=kommander-0@kommander-0.kommander:4000,kommander-1@kommander-1.kommander:4000,kommander-2@kommander-2.kommander:4000
            - --node-name=$(HOSTNAME)
            - --host=0.0.0.0
            - --client-port=7101
            - --http-port=8080
            - --data-dir=/var/lib/kommander
            - --auth-mode=mutual-tls
            - --certificate=/etc/kommander/certificates/$(HOSTNAME).pem
            - --private-key=/etc/kommander/certificates/$(HOSTNAME).key
            - --ca-file=/etc/kommander/certificates/authority.pem
            - --credentials-file=/etc/kommander/certificates/credentials
          env:
            - name: HOSTNAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
          ports:
            - {name: raft, containerPort: 4000}
            - {name: clients, containerPort: 7101}
            - {name: http, containerPort: 8080}
          startupProbe: # the log of a node may be long
            httpGet: {path: /livez, port: http, scheme: HTTPS}
            failureThreshold: 120
            periodSeconds: 5
          livenessProbe:
            httpGet: {path: /livez, port: http, scheme: HTTPS}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe: # the node votes and has caught up, so an update continues with the next pod
            httpGet: {path: /readyz, port: http, scheme: HTTPS}
            timeoutSeconds: 5
            periodSeconds: 5
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources:
            requests: {cpu: 500m, memory: 1Gi}
            limits: {memory: 2Gi}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kommander}
            - {name: certificates, mountPath: /etc/kommander/certificates, readOnly: true}
      volumes:
        - name: certificates
          secret: {secretName: kommander-certificates, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
