{{/* The address and the flags with which a job's script connects. */}}
{{- define "quoris.server" -}}
"$SOURCE" ${LOGIN_USER:+--user "$LOGIN_USER"} $TLS_FLAGS
{{- end }}

{{/* A release that has a nightly backup keeps it, unless it names a mode. */}}
{{- define "quoris.backupMode" -}}
{{- if .Values.backup.mode }}{{ .Values.backup.mode }}
{{- else if lookup "batch/v1" "CronJob" .Release.Namespace (print (include "quoris.name" .) "-backup") }}nightly
{{- else }}continuous
{{- end }}
{{- end }}

{{/* A quota refuses pods that don't declare the same kinds of resources as the nodes. */}}
{{- define "quoris.jobResources" -}}
{{- $small := dict "requests" (dict "cpu" "100m" "memory" "128Mi") "limits" (dict "memory" "1Gi") }}
{{- (.Values.jobs).resources | default (merge $small (include "quoris.nodeResources" . | fromYaml)) | toYaml }}
{{- end }}

{{/*
The template of a pod `name` that runs `script` against the cluster. Optional: `args`, the volume
`claim`, the Secrets `login` and `remote`, `resources`, `restartPolicy`, and `isHook`.
*/}}
{{- define "quoris.clientPod" -}}
{{- $name := include "quoris.name" .root }}
{{- $values := .root.Values }}
{{- $tls := $values.tls.existingSecret -}}
metadata:
  {{ include "quoris.podLabels" (list .root (print $name "-" .name)) }}
  {{- with ($values.jobs).podAnnotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  restartPolicy: {{ .restartPolicy | default "Never" }}
  enableServiceLinks: {{ .isHook | default false }}
  {{- include "quoris.pod" .root | nindent 2 }}
  {{- /* A hook may run before the chart has created its account. */}}
  {{- if not (and .isHook ($values.serviceAccount).create) }}
  {{- with include "quoris.serviceAccount" .root }}
  serviceAccountName: {{ quote . }}
  {{- end }}
  {{- end }}
  {{- with ($values.affinity).nodeAffinity }}
  affinity: {nodeAffinity: {{ toJson . }}}
  {{- end }}
  containers:
    - name: {{ .name }}
      {{- include "quoris.container" .root | nindent 6 }}
      command:
        - bash
        - -ec
        - |
          {{- if .remote }}
          # rclone stores renewed OAuth tokens in its configuration, so that needs a writable copy.
          if grep -qs '^token *=' "$RCLONE_CONFIG"; then
            own={{ if .claim }}${PWD}{{ else }}/var/tmp{{ end }}/.rclone-
            copy=$own$(sha256sum <"$RCLONE_CONFIG" | cut -c-16).conf
            [ -e "$copy" ] || { rm -f "$own"*; install -m 600 "$RCLONE_CONFIG" "$copy"; }
            export RCLONE_CONFIG=$copy
          fi
          {{- end }}
          {{- .script | nindent 10 }}
        {{- range .args }}
        - {{ replace "$" "$$" . | quote }}
        {{- end }}
      env:
        - {name: SOURCE, value: "{{ $name }}:6379"}
        {{- with .login | default ($values.jobs).existingSecret }}
        {{- include "quoris.login" . | nindent 8 }}
        {{- else }}
        - name: REDISCLI_AUTH
          valueFrom: {secretKeyRef: {{ include "quoris.password" .root }}}
        {{- end }}
        {{- with .remote }}
        - {name: RCLONE_CONFIG, value: /etc/quoris-remote/rclone.conf}
        - name: REMOTE
          valueFrom: {secretKeyRef: {name: {{ quote . }}, key: remote}}
        {{- end }}
        {{- if $tls }}
        {{- include "quoris.tlsFlags" .root | nindent 8 }}
        {{- end }}
      resources:
        {{- .resources | default (include "quoris.jobResources" .root) | nindent 8 }}
      {{- if .claim }}
      workingDir: /backups
      {{- end }}
      {{- if or .claim $tls .remote }}
      volumeMounts:
        {{- if .claim }}
        - {name: backups, mountPath: /backups}
        {{- end }}
        {{- if $tls }}
        - {name: tls, mountPath: /etc/quoris-tls}
        {{- end }}
        {{- if .remote }}
        - {name: remote, mountPath: /etc/quoris-remote}
        - {name: downloads, mountPath: /var/tmp}
        {{- end }}
  volumes:
    {{- with .remote }}
    - name: remote
      secret: {secretName: {{ quote . }}}
    - name: downloads
      emptyDir: {}
    {{- end }}
    {{- with .claim }}
    - name: backups
      persistentVolumeClaim: {claimName: {{ . }}}
    {{- end }}
    {{- with $tls }}
    - name: tls
      secret: {secretName: {{ quote . }}}
    {{- end }}
      {{- end }}
{{- end }}
