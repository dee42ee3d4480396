{{/* The volume of a container that only runs kommanderctl. It has one client's files, and no node's key. */}}
{{- define "kommander.client-volume" -}}
name: client
secret:
  secretName: {{ .Release.Name }}-certificates
  defaultMode: 0440
  items:
    - {key: authority.pem, path: authority.pem}
    {{- range list "conf" "client.pem" "client.key" }}
    - {key: {{ $.Release.Name }}-0.{{ . }}, path: {{ $.Release.Name }}-0.{{ . }}}
    {{- end }}
{{- end }}
