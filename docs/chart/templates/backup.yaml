{{- define "quoris.backup.nightly" -}}
# A backup gets its name once it is verified. The newest {{ int .keep }} are kept, or as many as fit.
keep_newest() { printf '%s\n' backup-* | head -n "-$1" | xargs -r rm -rv; }
rm -rf incomplete
keep_newest {{ int .keep }}
{{- if .remoteSecret }}
remote=(--remote "$REMOTE" --retention {{ mul .keep (.maxAgeHours | default 26) }}h)
[ -e uploaded ] || remote+=(--init)
{{- end }}
until said=$(quoris backup --from {{ include "quoris.server" . }} {{ if .remoteSecret }}"${remote[@]}" {{ end }}incomplete 2>&1); do
  echo "$said" >&2
  {{- if .remoteSecret }}
  # If only the upload has failed, the backup stays, and the Job fails at the end.
  if [ -e incomplete/quoris-backup.zst ]; then said= && break; fi
  {{- end }}
  rm -rf incomplete
  kept=(backup-*)
  [[ ${said,,} =~ 'no space left'|'quota exceeded' && ${#kept[@]} -gt 1 ]] || exit 1
  keep_newest $((${#kept[@]} - 1))
done
echo "$said"
quoris check incomplete
mv -T incomplete "backup-$(date -u +%Y%m%dT%H%M%SZ)"
keep_newest {{ int .keep }}
{{- if .remoteSecret }}
[ -n "$said" ] && touch uploaded
{{- end }}
{{- end }}

{{- define "quoris.backup.continuous" -}}
# The shell passes SIGTERM on, and waits for the last upload.
quoris backup --follow{{ with .retention }} --retention {{ . }}{{ end }}{{ with .newSource }} --new-source {{ . }}{{ end }}
  {{- with .release }} --release {{ . }}{{ end }}{{ if .remoteSecret }} --remote "$REMOTE" --init{{ end }} --from {{ include "quoris.server" . }} current &
trap 'kill $!; wait $!' TERM
wait $!
{{- end }}

{{- $name := print (include "quoris.name" .) "-backup" }}
{{- $labels := include "quoris.labels" (list .) }}
{{- $mode := include "quoris.backupMode" . }}
{{- with .Values.backup }}
{{- if ne $mode "none" }}
{{- $script := include (print "quoris.backup." $mode) . }}
{{- $pod := dict "root" $ "name" "backup" "claim" (print $name "s") "login" .existingSecret "remote" .remoteSecret "script" $script -}}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $pod.claim }}
  {{- $labels }}
  annotations: {helm.sh/resource-policy: keep}
spec:
  {{- include "quoris.claim" .storage | nindent 2 }}
---
{{- if eq $mode "nightly" }}
# A nightly backup of the whole cluster.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}
  {{- $labels }}
spec:
  schedule: {{ quote .schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      template:
        {{- include "quoris.clientPod" $pod | nindent 8 }}
{{- $phase := dig "status" "phase" "" (lookup "v1" "PersistentVolumeClaim" $.Release.Namespace $pod.claim) }}
{{- if and (dig "bindVolume" true .) (ne $phase "Bound") }}
{{- $template := include "quoris.clientPod" (set $pod "script" "test -w .") }}
---
# Most storage binds a claim only for a pod, and `helm install --wait` waits for every claim.
# A Job's template can't change, so its name depends on it.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-bind-{{ sha256sum $template | trunc 8 }}
  {{- $labels }}
spec:
  template:
    {{- $template | nindent 4 }}
{{- end }}
{{- else }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  {{- $labels }}
spec:
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels: {app: {{ $name }}}
  template:
    {{- include "quoris.clientPod" (set $pod "restartPolicy" "Always") | nindent 4 }}
{{- end }}
{{- end }}
{{- end }}
