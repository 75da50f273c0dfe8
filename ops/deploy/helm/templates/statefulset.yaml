{{- include "tombolo.checkImmutable" . }}
{{- $pause := include "tombolo.stopPauseSeconds" . | int -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "tombolo.labels" . | nindent 4 }}
spec:
  replicas: {{ if (.Values.restore).from }}0{{ else }}{{ include "tombolo.nodes" . }}{{ end }}
  podManagementPolicy: {{ include "tombolo.podManagementPolicy" . }}
  serviceName: {{ .Release.Name }}-replication
  selector:
    matchLabels: {{- include "tombolo.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{ merge (include "tombolo.labels" . | fromYaml) (.Values.podLabels | default dict) | toJson }}
      annotations: {{ toJson .Values.podAnnotations }}
    spec:
      {{- include "tombolo.pod" . | nindent 6 }}
      # The pause counts against this time. After it, a region hands over its tables.
      terminationGracePeriodSeconds: {{ add 90 $pause }}
      affinity: {{ include "tombolo.affinity" . }}
      containers:
        - name: tombolo
          {{- include "tombolo.container" . | nindent 10 }}
          {{- if $pause }}
          # Services learn of a stop only as it begins, so a pod that closed its ports at once would refuse clients.
          # The kubelet waits, because the image has no `sleep`.
          lifecycle:
            preStop:
              sleep: { seconds: {{ $pause }} }
          {{- end }}
          ports:
            {{- range $name, $port := include "tombolo.ports" . | fromJson }}
            - { name: {{ $name }}, containerPort: {{ $port }} }
            {{- end }}
          # /livez also answers during a long start, so no startup probe is needed.
          livenessProbe:
            httpGet: { path: /livez, port: admin, scheme: {{ .Values.probeScheme }} }
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: admin, scheme: {{ .Values.probeScheme }} }
            timeoutSeconds: 5
            periodSeconds: 5
      volumes: {{- include "tombolo.volumes" . | nindent 8 }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec: {{- include "tombolo.claim" . | nindent 8 }}
