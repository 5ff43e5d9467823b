{{- $name := include "quoris.name" . -}}
# One node at a time may be taken away: two of three go on.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  {{- include "quoris.labels" (list .) }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: {{ $name }}}
