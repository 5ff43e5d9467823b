{{- define "quoris.backup.nightly" -}}
# A backup gets its name once it is verified. The newest {{ int .keep }} are kept.
rm -rf incomplete
quoris backup --from "$SOURCE" $TLS_FLAGS incomplete
quoris check incomplete
mv -T incomplete "backup-$(date -u +%Y%m%dT%H%M%SZ)"
printf '%s\n' backup-* | head -n -{{ int .keep }} | xargs -r rm -r
{{- end }}

{{- define "quoris.backup.continuous" -}}
# Process 1 ignores a signal for which it has no handler, so the shell passes SIGTERM on.
quoris backup --follow --retention {{ .retention }}{{ with .newSource }} --new-source {{ . }}{{ end }} --from "$SOURCE" $TLS_FLAGS current &
trap 'kill $!' TERM
wait $!
{{- end }}

{{- $name := print .Release.Name "-backup" }}
{{- with .Values.backup }}
{{- if ne .mode "none" }}
{{- $script := include (print "quoris.backup." .mode) . }}
{{- $pod := include "quoris.clientPod" (dict "root" $ "name" "backup" "claim" (print $name "s") "script" $script) -}}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $name }}s
  annotations: {helm.sh/resource-policy: keep}
spec:
  {{- include "quoris.claim" .storage | nindent 2 }}
---
{{- if eq .mode "nightly" }}
# A nightly backup of the whole cluster.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}
spec:
  schedule: {{ quote .schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      template:
        metadata:
          labels: {app: {{ $name }}}
        spec:
          restartPolicy: Never
          {{- $pod | nindent 10 }}
{{- else }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
spec:
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels: {app: {{ $name }}}
  template:
    metadata:
      labels: {app: {{ $name }}}
    spec:
      {{- $pod | nindent 6 }}
{{- end }}
{{- end }}
{{- end }}
