{{- define "quoris.restore" -}}
{{- if eq .from "remote" -}}
from=--remote=$REMOTE
{{- else -}}
echo "The volume holds:" *
from=$1
if [ "$from" = latest ]; then
  from=$(printf '%s\n' backup-* | tail -n 1)
  journal=$(printf '%s\n' current/journal-*.qjnl | tail -n 1)
  if [ "$journal" -nt "$from" ]; then from=current; fi
  echo "The latest is $from"
fi
{{- end }}
quoris restore "$from" --to {{ include "quoris.server" . }} "${@:2}"
{{- end }}

{{- $name := include "quoris.name" . }}
{{- with .Values.restore }}
{{- if .from }}
{{- $pod := dict "root" $ "name" "restore" "script" (include "quoris.restore" .) }}
{{- if eq .from "remote" }}
{{- $_ := set $pod "remote" (required "restore.from=remote needs backup.remoteSecret" $.Values.backup.remoteSecret) }}
{{- else }}
{{- $_ := set $pod "claim" (.claim | default (print $name "-backups")) }}
{{- end }}
{{- $_ := set $pod "args" (concat (list "restore" .from) (.flags | default list)) }}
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
