{{- $name := include "quoris.name" . }}
{{- with .Values.monitoring }}
{{- if .enabled -}}
{{- $secret := .existingSecret | default (print $name "-monitoring") -}}
{{- if not .existingSecret -}}
{{- if $.Values.users.existingSecret }}
{{- fail "with users.existingSecret, add a user with `+metrics +status` to that file, and name its login in monitoring.existingSecret" }}
{{- end }}
{{- $kept := (lookup "v1" "Secret" $.Release.Namespace $secret).data -}}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $secret }}
  {{- include "quoris.labels" (list $) }}
data:
  username: {{ b64enc "chart-monitoring" }}
  password: {{ ($kept).password | default (randAlphaNum 48 | b64enc) }}
---
{{ end -}}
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
      basicAuth:
        username: {name: {{ quote $secret }}, key: username}
        password: {name: {{ quote $secret }}, key: password}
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
