{{- if .Values.backup.schedule }}
{{- if and (not .Values.backup.claim) (contains "/backup/" .Values.backup.command) }}
  {{- fail "backup.command writes to /backup, but backup.claim is empty: name a claim, or pipe the backup elsewhere" }}
{{- end }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ .Release.Name }}-backup
spec:
  schedule: {{ .Values.backup.schedule | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      template:
        spec:
          {{- tpl (toYaml (omit .Values.pod "affinity" "topologySpreadConstraints")) . | nindent 10 }}
          restartPolicy: Never
          containers:
            - name: backup
              image: {{ .Values.backup.image | default .Values.ctlImage | default .Values.image | quote }}
              command: [bash, -euo, pipefail, -c, {{ .Values.backup.command | quote }}]
              env:
                - {name: KOMMANDER_NODES, value: "{{ .Release.Name }}-client:7101"}
                - {name: KOMMANDER_CONFIG, value: /etc/kommander/certificates/jobs.conf}
                {{- range .Values.backup.env }}
                - {{ toJson . }}
                {{- end }}
              securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
              resources:
                requests: {cpu: 100m, memory: 128Mi}
              volumeMounts:
                - {name: client, mountPath: /etc/kommander/certificates, readOnly: true}
                - {name: tmp, mountPath: /var/tmp}
                {{- if .Values.backup.claim }}
                - {name: backup, mountPath: /backup}
                {{- end }}
          volumes:
            - {{- include "kommander.client-volume" . | nindent 14 }}
            - {name: tmp, emptyDir: {}}
            {{- with .Values.backup.claim }}
            - {name: backup, persistentVolumeClaim: {claimName: {{ quote . }}}}
            {{- end }}
{{- end }}
