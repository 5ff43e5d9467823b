{{- $name := include "quoris.name" . -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-start
  {{- include "quoris.labels" (list .) }}
data:
  {{- range list "start" "stop" }}
  {{ . }}: |
    {{- regexReplaceAll " +\n" ($.Files.Get (print "files/" .) | trim | nindent 4) "\n" }}
  {{- end }}
  {{- with .Values.recovery }}
  {{- if or .pod .clusterId }}
  {{- $pods := list }}
  {{- range until (int $.Values.nodes) }}{{ $pods = append $pods (printf "%s-%d" $name .) }}{{ end }}
  {{- if not (has .pod $pods) }}{{ fail (print "recovery.pod must be one of " (join ", " $pods)) }}{{ end }}
  # Not in the pod template, because a rolling update would wait for pods that can't become ready.
  recovery: |
    {{ .pod }} {{ required "recovery.clusterId must name the lost cluster" .clusterId }}{{ if .allowMissingPartitions }} allow-missing{{ end }}
  {{- end }}
  {{- end }}
