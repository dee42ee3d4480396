# Gives each pod its own name. Nodes must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: {app: {{ .Release.Name }}}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: {{ .Release.Name }}}
  ports:
    - {name: raft, port: 4000}
    - {name: clients, port: 7101}
    - {name: http, port: 8080}
---
# Leads to the ready pods.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-client
spec:
  selector: {app: {{ .Release.Name }}}
  ports:
    - {name: clients, port: 7101}
    - {name: http, port: 8080}
