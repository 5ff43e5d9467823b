{{- define "quoris.secret" -}}
{{ .Values.auth.existingSecret | default .Release.Name }}
{{- end }}

{{- define "quoris.password" -}}
{name: {{ include "quoris.secret" . | quote }}, key: {{ .Values.auth.passwordKey | quote }}}
{{- end }}

{{- define "quoris.serviceHost" -}}
{{ .Release.Name }}.{{ .Release.Namespace }}.svc
{{- end }}

{{/* Not empty if the HTTP port uses TLS. */}}
{{- define "quoris.https" -}}
{{ if and .Values.tls.existingSecret (not .Values.tls.requireClientCertificates) }}yes{{ end }}
{{- end }}

{{/* The fields that all pods share. */}}
{{- define "quoris.pod" -}}
enableServiceLinks: false
automountServiceAccountToken: false
securityContext:
  runAsNonRoot: true
  runAsUser: 6379
  runAsGroup: 6379
  fsGroup: 6379
  seccompProfile: {type: RuntimeDefault}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- end }}

{{/* The fields that all containers share. */}}
{{- define "quoris.container" -}}
image: {{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* The spec of a volume claim, from a `storage` value. */}}
{{- define "quoris.claim" -}}
accessModes: [ReadWriteOnce]
{{- with .className }}
storageClassName: {{ quote . }}
{{- end }}
resources:
  requests: {storage: {{ .size }}}
{{- end }}

{{/* The flags with which subcommands connect over TLS. */}}
{{- define "quoris.tlsFlags" -}}
- name: TLS_FLAGS
  value: >-
    --tls --cacert /etc/quoris-tls/ca.crt --cert /etc/quoris-tls/tls.crt
    --key /etc/quoris-tls/tls.key --sni {{ include "quoris.serviceHost" . }}
{{- end }}

{{/* The spec of a pod that runs `script` against the cluster, optionally on the volume `claim`. */}}
{{- define "quoris.clientPod" -}}
{{- $tls := .root.Values.tls.existingSecret -}}
{{ include "quoris.pod" .root }}
containers:
  - name: {{ .name }}
    {{- include "quoris.container" .root | nindent 4 }}
    command:
      - bash
      - -ec
      - |
        {{- .script | nindent 8 }}
    env:
      - {name: SOURCE, value: "{{ .root.Release.Name }}:6379"}
      - name: REDISCLI_AUTH
        valueFrom: {secretKeyRef: {{ include "quoris.password" .root }}}
      {{- if $tls }}
      {{- include "quoris.tlsFlags" .root | nindent 6 }}
      {{- end }}
    {{- if .claim }}
    workingDir: /backups
    {{- end }}
    {{- if or .claim $tls }}
    volumeMounts:
      {{- if .claim }}
      - {name: backups, mountPath: /backups}
      {{- end }}
      {{- if $tls }}
      - {name: tls, mountPath: /etc/quoris-tls}
      {{- end }}
volumes:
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
