{{/* The rules of files/alerts.yaml, confined to this release's job, and one for its backup. */}}
{{- define "quoris.alerts" -}}
{{- $name := include "quoris.name" . }}
{{- $job := printf "job=\"%s/%s\"" .Release.Namespace $name }}
{{- $alerts := .Files.Get "files/alerts.yaml" | replace "job=\"quoris\"" $job | fromYaml }}
{{- range $alerts.groups }}
{{- range .rules }}
{{- $_ := set . "expr" (regexReplaceAll "\\b(quoris|redis)_\\w+" .expr (print "${0}{" $job "}") | replace "}{" ",") }}
{{- end }}
{{- end -}}
groups:
{{ toYaml $alerts.groups }}
{{- if ne (include "quoris.backupMode" .) "none" }}
- name: quoris-backup
  rules:
  - alert: QuorisBackupStopped
    {{- if eq (include "quoris.backupMode" .) "nightly" }}
    {{- $cronJob := printf "{namespace=%q,cronjob=\"%s-backup\"}" .Release.Namespace $name }}
    expr: >-
      time() - (max(kube_cronjob_status_last_successful_time{{ $cronJob }})
      or max(kube_cronjob_created{{ $cronJob }})) > {{ .Values.backup.maxAgeHours | default 26 | int }} * 3600
    {{- else }}
    # The condition misses a backup that has never started, or that keeps crashing.
    expr: >-
      (count_over_time(max(quoris_follower_lag_bytes{ {{- $job }},follower=~".*:0"})[20m:1m])
      or vector(0)) < 10 unless on () max(quoris_condition{ {{- $job }},name="backup-stopped"}) > 0
    {{- end }}
    for: 15m
    labels: {severity: warning, job: {{ .Release.Namespace }}/{{ $name }}}
    annotations:
      summary: The backup has stopped. See the logs and events of {{ $name }}-backup in {{ .Release.Namespace }}.
{{- end }}
{{- end }}
