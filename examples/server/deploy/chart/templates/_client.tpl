{{/* The volume of a container that only runs kommanderctl. It has no node's key, and only the credential `jobs`.
If the Secret lacks its files, run `kommanderctl credential add DIRECTORY jobs --permission backup`, and update the Secret. */}}
{{- define "kommander.client-volume" -}}
name: client
secret:
  secretName: {{ .Release.Name }}-certificates
  defaultMode: 0440
  items:
    - {key: authority.pem, path: authority.pem}
    {{- range list "conf" "client.pem" "client.key" }}
    - {key: jobs.{{ . }}, path: jobs.{{ . }}}
    {{- end }}
{{- end }}
