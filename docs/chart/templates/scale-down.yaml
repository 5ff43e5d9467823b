{{- define "quoris.scaleDown" -}}
# Argo CD runs this before a first sync too. DNS alone could be failing.
if [ -z "${{ upper .name | replace "-" "_" }}_SERVICE_HOST" ] && ! getent hosts "${SOURCE%:*}"; then
  echo "The Service doesn't exist yet, so no node has to leave."
  exit 0
fi
quoris leave --ignore-missing --from {{ include "quoris.server" . }} {{ join " " .surplus }}
{{- end }}

{{- $name := include "quoris.name" . }}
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
  {{- include "quoris.labels" (list .) }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 1
  template:
    {{- $script := include "quoris.scaleDown" (dict "name" $name "surplus" $surplus) }}
    {{- include "quoris.clientPod" (dict "root" . "name" "scale-down" "script" $script "isHook" true) | nindent 4 }}
{{- end }}
