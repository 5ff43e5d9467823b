{{- $name := include "quoris.name" . -}}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,39}$" $name) }}
{{- fail "the release's name, with its overrides, must begin with a letter, and have at most 40 letters, digits and dashes" }}
{{- end -}}
{{- $scheme := ternary "HTTP" "HTTPS" (empty (include "quoris.https" .)) -}}
{{- $grace := .Values.terminationGracePeriodSeconds | default 300 | int -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  {{- include "quoris.labels" (list .) }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ int .Values.nodes }}
  # All at once: a node is ready only when the cluster has formed and it hears a majority.
  podManagementPolicy: Parallel
  # In an upgrade the next node stops when this one has been ready, that is in sync, for so long.
  minReadySeconds: 10
  selector:
    matchLabels: {app: {{ $name }}}
  template:
    metadata:
      {{ include "quoris.podLabels" (list . $name) }}
      {{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      enableServiceLinks: false
      {{- include "quoris.pod" . | nindent 6 }}
      {{- with include "quoris.serviceAccount" . }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      {{- with .Values.affinity }}
      affinity: {{ toJson . }}
      {{- end }}
      # SIGTERM has the others take over. Then the last snapshot is written, which takes a while.
      terminationGracePeriodSeconds: {{ $grace }}
      # With three zones, DoNotSchedule enforces the first rule.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: {{ ternary "DoNotSchedule" "ScheduleAnyway" .Values.zones.required }}
          labelSelector:
            matchLabels: {app: {{ $name }}}
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: {{ $name }}}
      containers:
        - name: quoris
          {{- include "quoris.container" . | nindent 10 }}
          command: [bash, /etc/quoris-start/start]
          env:
            {{- include "quoris.environmentWithSettings" . | nindent 12 }}
            {{- range .Values.extraEnv }}
            - {{ toJson . }}
            {{- end }}
          {{- with .Values.extraEnvFrom }}
          envFrom: {{ toJson . }}
          {{- end }}
          ports:
            - {name: redis, containerPort: 6379}
            - {name: slots, containerPort: 6479}
{{- if .Values.sentinel.enabled }}
            - {name: sentinel, containerPort: 26379}
{{- end }}
            - {name: cluster, containerPort: 16379}
            - {name: http, containerPort: 8080}
          # The hook leaves 120 s of the grace period to the stop. That begins with the node
          # failing its readiness check for 7 s, for load balancers that check pods directly.
          lifecycle:
            preStop:
              exec: {command: [bash, /etc/quoris-start/stop, "{{ sub $grace 120 }}"]}
          livenessProbe:
            httpGet: {path: /health/live, port: http, scheme: {{ $scheme }}}
            periodSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /health/ready, port: http, scheme: {{ $scheme }}}
            periodSeconds: 2
          resources:
            {{- include "quoris.nodeResources" . | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/quoris}
            - {name: start, mountPath: /etc/quoris-start}
            {{- range $volume, $value := pick .Values "tls" "users" }}
            {{- if $value.existingSecret }}
            - {name: {{ $volume }}, mountPath: /etc/quoris-{{ $volume }}}
            {{- end }}
            {{- end }}
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - name: start
          configMap: {name: {{ $name }}-start}
        {{- range $volume, $value := pick .Values "tls" "users" }}
        {{- with $value.existingSecret }}
        - name: {{ $volume }}
          secret: {secretName: {{ quote . }}}
        {{- end }}
        {{- end }}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        {{- include "quoris.claim" .Values.storage | nindent 8 }}
