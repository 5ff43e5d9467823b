# Clients: redis://{{ .Release.Name }}:6379. Any node serves them.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: {app: {{ .Release.Name }}}
spec:
  selector: {app: {{ .Release.Name }}}
  ports:
    - {name: redis, port: 6379}
    - {name: slots, port: 6479} # for cluster-aware clients, if QUORIS_SLOTS_PORT is set
{{- if .Values.sentinel.enabled }}
    - {name: sentinel, port: 26379}
{{- end }}
---
# Names for the nodes, by which they find each other also before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-nodes
  labels: {app: {{ .Release.Name }}}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: {{ .Release.Name }}}
  ports:
    - {name: redis, port: 6379}
    - {name: slots, port: 6479}
{{- if .Values.sentinel.enabled }}
    - {name: sentinel, port: 26379}
{{- end }}
    - {name: cluster, port: 16379}
    - {name: http, port: 8080}
