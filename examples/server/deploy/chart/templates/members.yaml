{{- $replicas := int .Values.replicas }}
{{- if or (lt $replicas 1) (gt $replicas 64) }}
  {{- fail (printf "replicas is %v, but a cluster has 1 to 64 members" .Values.replicas) }}
{{- end }}
{{- if .Release.IsInstall }}{{/* No node runs yet, so only the volumes show the members of an earlier installation. */}}
  {{- range (lookup "v1" "PersistentVolumeClaim" .Release.Namespace "").items }}
    {{- $number := trimPrefix (printf "data-%s-" $.Release.Name) .metadata.name }}
    {{- if and (ne $number .metadata.name) (ge (atoi $number) $replicas) }}
      {{- fail (printf "replicas=%d has no pod for the existing volume %s. Raise it, or delete the claim if its member was removed" $replicas .metadata.name) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- $secret := lookup "v1" "Secret" .Release.Namespace (print .Release.Name "-certificates") }}
{{- $members := list }}
{{- range until $replicas }}
  {{- $pod := printf "%s-%d" $.Release.Name . }}
  {{- if and $secret (not (hasKey $secret.data (print $pod ".pem"))) }}
    {{- fail (printf "the secret %s lacks %s.pem, but each pod needs a certificate: run kommanderctl init --add, and update the secret" $secret.metadata.name $pod) }}
  {{- end }}
  {{- $members = append $members (printf "%s@%s.%s.%s.svc:4000" $pod $pod $.Release.Name $.Release.Namespace) }}
{{- end }}
# Outside the pod template, so that scaling restarts no pod. A cluster bootstraps only if all listed nodes are empty, so
# listing every pod keeps a few lost volumes from starting a second cluster.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-members
data:
  members: {{ join "," $members | quote }}
  replicas: {{ $replicas | quote }}
