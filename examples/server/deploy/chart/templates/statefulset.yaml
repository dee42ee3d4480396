{{- $restores := or .Values.restore.directory .Values.restore.command }}
{{- if and .Values.restore.directory (not .Values.backup.claim) }}
  {{- fail "restore.directory is set, but backup.claim is empty: name the claim that has the backup" }}
{{- end }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
spec:
  maxUnavailable: 1 # even among five pods, a partition may have only three replicas
  selector:
    matchLabels: {app: {{ .Release.Name }}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
spec:
  serviceName: {{ .Release.Name }}
  replicas: {{ int .Values.replicas }}
  podManagementPolicy: Parallel # no pod becomes ready without the others
  selector:
    matchLabels: {app: {{ .Release.Name }}}
  template:
    metadata:
      labels: {app: {{ .Release.Name }}}
      annotations: {kubectl.kubernetes.io/default-container: server}
    spec:
      {{- tpl (toYaml .Values.pod) . | nindent 6 }}
      initContainers:
        # Only this container mounts the whole secret. It listens on no port, and gives the server the files of its node.
        - name: ctl
          restartPolicy: Always # runs beside the server
          image: {{ .Values.ctlImage | default .Values.image | quote }}
          command: [sh, -c, {{ .Files.Get "copy-files.sh" | quote }}, copy-files, /etc/kommander/certificates, /node]
          args:
            {{- range concat (list "$(POD).pem" "$(POD).key" "authority.pem" "credentials") (.Values.secretFiles | default list) }}
            - {{ quote . }}
            {{- end }}
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: KOMMANDER_CONFIG, value: /etc/kommander/certificates/$(POD).conf} # for kubectl exec
          startupProbe: # the server starts once it has its files
            exec: {command: [sh, -c, test -e /node/.ready]}
            timeoutSeconds: 5
            periodSeconds: 1
            failureThreshold: 60
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          resources: {{ toJson .Values.ctlResources }}
          volumeMounts:
            - {name: certificates, mountPath: /etc/kommander/certificates, readOnly: true}
            - {name: node, mountPath: /node}
      {{- if $restores }}
        - name: restore
          image: {{ .Values.backup.image | default .Values.ctlImage | default .Values.image | quote }}
          command: [bash, -euo, pipefail, -c, {{ .Files.Get "restore.sh" | quote }}]
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: MEMBERS, valueFrom: {configMapKeyRef: {name: {{ .Release.Name }}-members, key: members}}}
            - {name: DIRECTORY, value: {{ .Values.restore.directory | quote }}}
            - {name: COMMAND, value: {{ .Values.restore.command | quote }}}
            - {name: UNTIL, value: {{ .Values.restore.until | quote }}}
            - {name: KOMMANDER_NODES, value: "{{ .Release.Name }}-client:7101"}
            - {name: KOMMANDER_CONFIG, value: /etc/kommander/certificates/jobs.conf}
            {{- range .Values.backup.env }}
            - {{ toJson . }}
            {{- end }}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kommander}
            - {name: client, mountPath: /etc/kommander/certificates, readOnly: true}
            - {name: tmp, mountPath: /tmp}
            {{- if .Values.restore.directory }}
            - {name: backup, mountPath: /backup, readOnly: true}
            {{- end }}
      {{- end }}
      containers:
        - name: server
          image: {{ required "image is empty: name the image of the server or your application with --set image=..." .Values.image | quote }}
          args:
            - --cluster-id=$(CLUSTER)
            - --initial-members=$(MEMBERS)
            - --node-name=$(POD)
            - --host=0.0.0.0
            - --advertised-host=$(POD_HOST)
            - --port=4000
            - --client-port=7101
            - --http-port=8080
            - --data-dir=/var/lib/kommander
            - --auth-mode=mutual-tls
            - --certificate=/etc/kommander/certificates/$(POD).pem
            - --private-key=/etc/kommander/certificates/$(POD).key
            - --ca-file=/etc/kommander/certificates/authority.pem
            - --credentials-file=/etc/kommander/certificates/credentials
            {{- range .Values.args }}
            - {{ quote . }}
            {{- end }}
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_HOST, value: $(POD).{{ .Release.Name }}.{{ .Release.Namespace }}.svc} # resolves in every namespace
            - {name: MEMBERS, valueFrom: {configMapKeyRef: {name: {{ .Release.Name }}-members, key: members}}}
            - {name: CLUSTER, value: {{ .Values.clusterId | default .Release.Name | quote }}}
            {{- range .Values.env }}
            - {{ toJson . }}
            {{- end }}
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
          lifecycle:
            preStop: {sleep: {seconds: 3}} # the Service needs a moment to stop sending requests here
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kommander}
            - {name: node, mountPath: /etc/kommander/certificates, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: certificates, secret: {secretName: {{ .Release.Name }}-certificates, defaultMode: 0440}}
        - {name: node, emptyDir: {medium: Memory}}
        - {name: tmp, emptyDir: {}}
        {{- if $restores }}
        - {{- include "kommander.client-volume" . | nindent 10 }}
        {{- end }}
        {{- if .Values.restore.directory }}
        - {name: backup, persistentVolumeClaim: {claimName: {{ .Values.backup.claim | quote }}, readOnly: true}}
        {{- end }}
  # Claims outlive their pods and the release, so a mistaken scale-down or uninstall loses no data.
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.storage.size }}}
