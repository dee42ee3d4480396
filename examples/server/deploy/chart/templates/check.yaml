# Rejects a revision that has no pod for some member. Only a hook can do that, because a rollback renders no templates.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name }}-check
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 240
  ttlSecondsAfterFinished: 3600
  template:
    spec:
      {{- tpl (toYaml (omit .Values.pod "affinity" "topologySpreadConstraints")) . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: check
          image: {{ .Values.ctlImage | default .Values.image | quote }}
          command: [sh, -c, {{ .Files.Get "check-members.sh" | quote }}]
          env:
            - {name: NAME, value: {{ .Release.Name }}}
            - {name: REPLICAS, value: {{ int .Values.replicas | quote }}}
            - {name: CURRENT, valueFrom: {configMapKeyRef: {name: {{ .Release.Name }}-members, key: replicas, optional: true}}}
            - {name: KOMMANDER_NODES, value: "{{ .Release.Name }}-client:7101"}
            - {name: KOMMANDER_CONFIG, value: /etc/kommander/certificates/jobs.conf}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          resources:
            requests: {cpu: 10m, memory: 64Mi}
            limits: {memory: 256Mi}
          volumeMounts:
            - {name: client, mountPath: /etc/kommander/certificates, readOnly: true}
      volumes:
        - {{- include "kommander.client-volume" . | nindent 10 }}
