{{- $ports := include "tombolo.ports" . | fromJson }}
{{- $services := deepCopy (.Values.services | default dict) }}
{{- if (.Values.redis).enabled }}
{{- $services = merge $services (dict "redis" (dict "type" "ClusterIP" "annotations" dict)) }}
{{- end }}
{{- range .Values.spaceRedisPorts }}
{{- $services = merge $services (dict (printf "redis-%d" (int .)) (dict "type" "ClusterIP" "annotations" dict)) }}
{{- end }}
{{- range $listener, $service := $services }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $.Release.Name }}-{{ $listener }}
  labels: {{- include "tombolo.labels" $ | nindent 4 }}
  annotations: {{ toJson $service.annotations }}
spec:
  type: {{ $service.type }}
  {{- with $service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  # Peers and operators must also reach a region that is not ready.
  publishNotReadyAddresses: {{ not (or (eq $listener "api") (hasPrefix "redis" $listener)) }}
  selector: {{- include "tombolo.selector" $ | nindent 4 }}
  ports:
    - name: {{ $listener }}
      port: {{ index $ports $listener }}
      targetPort: {{ $listener }}
    {{- if and (eq $listener "redis") ($.Values.redis).sentinel }}
    # A region announces both listeners on one host.
    - name: sentinel
      port: {{ $ports.sentinel }}
      targetPort: sentinel
    {{- end }}
{{- end }}
