{{- $name := .Release.Name }}
{{- $running := dig "spec" "replicas" 0 (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) }}
{{- $surplus := list }}
{{- range untilStep (int .Values.nodes) (int (max $running .Values.previousNodes)) 1 }}
{{- $surplus = prepend $surplus (printf "%s-%d" $name .) }}
{{- end }}
{{- if $surplus -}}
# The surplus nodes hand off their data before Kubernetes deletes their pods.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-scale-down
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 1
  template:
    metadata:
      labels: {app: {{ $name }}-scale-down}
    spec:
      restartPolicy: Never
      {{- $script := print "quoris leave --ignore-missing --from \"$SOURCE\" $TLS_FLAGS " (join " " $surplus) }}
      {{- include "quoris.clientPod" (dict "root" . "name" "leave" "script" $script) | nindent 6 }}
{{- end }}
