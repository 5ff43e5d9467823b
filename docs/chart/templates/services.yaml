{{- $name := include "quoris.name" . -}}
{{- $service := .Values.service | default dict -}}
# Clients: redis://{{ $name }}:6379. Any node serves them.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  {{- include "quoris.labels" (list . (dict "app" $name) $service.labels) }}
  {{- with $service.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  {{- range $field, $value := omit $service "labels" "annotations" "nodePort" }}
  {{- with $value }}
  {{ $field }}: {{ toJson . }}
  {{- end }}
  {{- end }}
  selector: {app: {{ $name }}}
  ports:
    - {name: redis, port: 6379{{ with $service.nodePort }}, nodePort: {{ int . }}{{ end }}}
    - {name: slots, port: 6479} # for cluster-aware clients, if QUORIS_SLOTS_PORT is set
{{- if .Values.sentinel.enabled }}
    - {name: sentinel, port: 26379}
{{- end }}
---
# Names for the nodes, by which they find each other also before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  {{- include "quoris.labels" (list . (dict "app" $name)) }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: {{ $name }}}
  ports:
    - {name: redis, port: 6379}
    - {name: slots, port: 6479}
{{- if .Values.sentinel.enabled }}
    - {name: sentinel, port: 26379}
{{- end }}
    - {name: cluster, port: 16379}
    - {name: http, port: 8080}
