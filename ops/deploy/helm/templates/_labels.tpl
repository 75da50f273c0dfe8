{{- define "tombolo.selector" -}}
app.kubernetes.io/name: tombolo
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "tombolo.labels" -}}
{{ include "tombolo.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}
