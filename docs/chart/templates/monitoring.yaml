{{- $name := include "quoris.name" . }}
{{- with .Values.monitoring }}
{{- if .enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  {{- include "quoris.labels" (list $ .labels) }}
spec:
  selector:
    matchLabels: {app: {{ $name }}}
  endpoints:
    - port: http
      path: /metrics
      interval: {{ .interval }}
      # The alerts tell clusters apart by their job.
      relabelings:
        - {action: replace, targetLabel: job, replacement: {{ $.Release.Namespace }}/{{ $name }}}
      {{- with .existingSecret }}
      basicAuth:
        username: {name: {{ quote . }}, key: username}
        password: {name: {{ quote . }}, key: password}
      {{- else }}
      authorization:
        credentials: {{ include "quoris.password" $ }}
      {{- end }}
      {{- if include "quoris.https" $ }}
      scheme: https
      tlsConfig:
        serverName: {{ include "quoris.serviceHost" $ }}
        ca: {secret: {name: {{ quote $.Values.tls.existingSecret }}, key: ca.crt}}
      {{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  {{- include "quoris.labels" (list $ .labels) }}
spec:
  {{- include "quoris.alerts" $ | nindent 2 }}
{{- end }}
{{- end }}
