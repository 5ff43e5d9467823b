{{- define "quoris.restore" -}}
echo "The volume holds:" *
from=$1
if [ "$from" = latest ]; then from=$(printf '%s\n' backup-* | tail -n 1); fi
quoris restore "$from" --to {{ include "quoris.server" . }} "${@:2}"
{{- end }}

{{- $name := include "quoris.name" . }}
{{- with .Values.restore }}
{{- if .from }}
{{- $pod := dict "root" $ "name" "restore" "script" (include "quoris.restore" .) }}
{{- $_ := set $pod "claim" (.claim | default (print $name "-backups")) }}
{{- $_ = set $pod "args" (concat (list "restore" .from) (.flags | default list)) }}
{{- $_ = set $pod "resources" (include "quoris.nodeResources" $) }}
{{- with .resources }}{{ $_ = set $pod "resources" (toYaml .) }}{{ end -}}
# Only a template for `kubectl create job --from`, so that no upgrade or rollback repeats a restore.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}-restore
  {{- include "quoris.labels" (list $) }}
spec:
  suspend: true
  schedule: 0 0 31 2 *
  jobTemplate:
    spec:
      backoffLimit: 0
      template:
        {{- include "quoris.clientPod" $pod | nindent 8 }}
{{- end }}
{{- end }}
