apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-start
data:
  start: |
    {{- regexReplaceAll " +\n" (.Files.Get "files/start" | trim | nindent 4) "\n" }}
  {{- with .Values.recovery }}
  {{- if or .pod .clusterId }}
  {{- $pods := list }}
  {{- range until (int $.Values.nodes) }}{{ $pods = append $pods (printf "%s-%d" $.Release.Name .) }}{{ end }}
  {{- if not (has .pod $pods) }}{{ fail (print "recovery.pod must be one of " (join ", " $pods)) }}{{ end }}
  # Not in the pod template, because a rolling update would wait for pods that can't become ready.
  recovery: |
    {{ .pod }} {{ required "recovery.clusterId must name the lost cluster" .clusterId }}{{ if .allowMissingPartitions }} allow-missing{{ end }}
  {{- end }}
  {{- end }}
