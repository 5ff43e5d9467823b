{{- $name := include "quoris.name" . }}
{{- $namespace := list (dict "podSelector" dict) }}
{{- with .Values.networkPolicy }}
{{- if .enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
  {{- include "quoris.labels" (list $) }}
spec:
  podSelector:
    matchLabels: {app: {{ $name }}}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {app: {{ $name }}}
    {{- if eq (toString .enabled) "clusterPort" }}
    # The single ports are for network plugins that ignore endPort.
    - ports: [{port: 6379}, {port: 6479}, {port: 8080}, {port: 26379}]
    - ports: [{port: 1, endPort: 16378}, {port: 16380, endPort: 65535}]
    {{- else }}
    - ports: [{port: 6379}]
      from:
        - podSelector:
            matchExpressions:
              - {key: app, operator: In, values: [{{ $name }}-backup, {{ $name }}-restore, {{ $name }}-scale-down]}
    - ports: [{port: 6379}, {port: 6479}, {port: 26379}]
      from: {{ .clients | default $namespace | toJson }}
    - ports: [{port: 8080}]
      from: {{ .httpClients | default $namespace | toJson }}
    {{- end }}
{{- end }}
{{- end }}
