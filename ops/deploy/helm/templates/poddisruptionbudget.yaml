{{- /* A budget for a single pod would either allow every eviction or block every drain. */}}
{{- if and (dig "enabled" true (.Values.podDisruptionBudget | default dict)) (gt (include "tombolo.nodes" . | int) 1) }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "tombolo.labels" . | nindent 4 }}
spec:
  {{- /* minAvailable would block every drain once the region shrinks to that number. */}}
  maxUnavailable: 1
  {{- if semverCompare ">=1.27-0" .Capabilities.KubeVersion.Version }}
  # No node is ready while the database is away, and that must not block a drain.
  unhealthyPodEvictionPolicy: AlwaysAllow
  {{- end }}
  selector:
    matchLabels: {{- include "tombolo.selector" . | nindent 6 }}
{{- end }}
