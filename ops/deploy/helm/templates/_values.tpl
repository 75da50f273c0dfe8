{{/*
What follows from the values. `helm upgrade --reuse-values` hides the defaults of a newer values.yaml,
so the templates repeat them, and write `(.Values.section).key` for a section that may be missing.
*/}}

{{/* Without a database, a region is one process. */}}
{{- define "tombolo.nodes" -}}
{{ if .Values.database.urlSecret }}{{ .Values.database.nodes }}{{ else }}1{{ end }}
{{- end }}

{{- define "tombolo.stopPauseSeconds" -}}
{{- if semverCompare "<1.30-0" .Capabilities.KubeVersion.Version }}0
{{- else if hasKey .Values "stopPauseSeconds" }}{{ int .Values.stopPauseSeconds }}
{{- else }}5
{{- end }}
{{- end }}

{{- define "tombolo.ports" -}}
{{- $ports := deepCopy .Values.ports }}
{{- if (.Values.redis).enabled }}
{{- $ports = merge $ports (dict "redis" (add1 $ports.replication)) }}
{{- if .Values.redis.sentinel }}
{{- $ports = merge $ports (dict "sentinel" (add $ports.replication 3)) }}
{{- end }}
{{- else if (.Values.redis).sentinel }}
{{- fail "redis.sentinel needs redis.enabled" }}
{{- end }}
{{- /* A port's name has at most 15 characters, so it cannot hold that of a space. */}}
{{- range .Values.spaceRedisPorts }}
{{- $_ := set $ports (printf "redis-%d" (int .)) . }}
{{- end }}
{{- toJson $ports }}
{{- end }}

{{/*
The name of the service account that the chart creates, if any. It creates one only on request, because an
installation may have its pull secrets or its role on the default account.
*/}}
{{- define "tombolo.createdAccount" -}}
{{- if or (.Values.serviceAccount).create (.Values.serviceAccount).annotations }}
{{- .Values.serviceAccount.name | default .Release.Name }}
{{- end }}
{{- end }}

{{/* The Secrets below /etc/tombolo-secrets. */}}
{{- define "tombolo.secrets" -}}
{{ concat (list (.Values.tls).secret (.Values.tls).httpsSecret) (.Values.extraSecrets | default list) | compact | uniq | toJson }}
{{- end }}

{{- define "tombolo.affinity" -}}
{{- $affinity := deepCopy (.Values.affinity | default dict) }}
{{- $mode := .Values.antiAffinity | default "preferred" }}
{{- if and .Values.database.urlSecret (ne $mode "none") (not (hasKey $affinity "podAntiAffinity")) }}
{{- $_ := set $affinity "podAntiAffinity" (include "tombolo.antiAffinity" . | fromYaml) }}
{{- end }}
{{- toJson $affinity }}
{{- end }}

{{- define "tombolo.antiAffinity" -}}
{{- $nodes := dict "matchLabels" (include "tombolo.selector" . | fromYaml) | toJson -}}
preferredDuringSchedulingIgnoredDuringExecution:
  - { weight: 100, podAffinityTerm: { topologyKey: kubernetes.io/hostname, labelSelector: {{ $nodes }} } }
  - { weight: 50, podAffinityTerm: { topologyKey: topology.kubernetes.io/zone, labelSelector: {{ $nodes }} } }
{{- if eq (toString .Values.antiAffinity) "required" }}
requiredDuringSchedulingIgnoredDuringExecution:
  - { topologyKey: kubernetes.io/hostname, labelSelector: {{ $nodes }} }
{{- end }}
{{- end }}

{{/* The chart's own variables, in the form of the value `env`. Empty ones are left out later. */}}
{{- define "tombolo.variables" -}}
{{- with .Values.database.urlSecret }}
TOMBOLO__STORAGE__URL: { secretKeyRef: { name: {{ quote . }}, key: url } }
TOMBOLO__STORAGE__NODE: { fieldRef: { fieldPath: metadata.name } }
TOMBOLO__STORAGE__NODE_HOST: { fieldRef: { fieldPath: status.podIP } }
{{- end }}
{{- with .Values.storage.directory }}
TOMBOLO__REGION__DATA_DIR: /var/lib/tombolo/{{ . }}
{{- end }}
{{- if (.Values.redis).enabled }}
TOMBOLO__LISTEN__REDIS: "0.0.0.0:{{ (include "tombolo.ports" . | fromJson).redis }}"
{{- end }}
{{- if (.Values.redis).sentinel }}
TOMBOLO__LISTEN__SENTINEL: "0.0.0.0:{{ (include "tombolo.ports" . | fromJson).sentinel }}"
{{- end }}
{{- range $space, $port := .Values.spaceRedisPorts }}
TOMBOLO__SPACES__{{ $space | replace "-" "_" | upper }}__LISTEN__REDIS: "0.0.0.0:{{ int $port }}"
{{- end }}
{{- with (.Values.tls).secret }}
TOMBOLO__TLS__CA_FILE: /etc/tombolo-secrets/{{ . }}/ca.crt
TOMBOLO__TLS__CERT_FILE: /etc/tombolo-secrets/{{ . }}/tls.crt
TOMBOLO__TLS__KEY_FILE: /etc/tombolo-secrets/{{ . }}/tls.key
{{- end }}
{{- with (.Values.tls).httpsSecret }}
TOMBOLO__TLS__HTTPS_CERT_FILE: /etc/tombolo-secrets/{{ . }}/tls.crt
TOMBOLO__TLS__HTTPS_KEY_FILE: /etc/tombolo-secrets/{{ . }}/tls.key
{{- end }}
{{- with .Values.backup }}
{{- if or .enabled .s3Url }}
TOMBOLO__BACKUP__DIRECTORY: /var/lib/tombolo/backups
{{- end }}
{{- if or .enabled .intervalSeconds }}
TOMBOLO__BACKUP__INTERVAL_S: {{ .intervalSeconds | default 86400 | int | quote }}
{{- end }}
{{- with .keep }}
TOMBOLO__BACKUP__KEEP: {{ . | int | quote }}
{{- end }}
{{- if not (kindIs "invalid" .archiveIntervalSeconds) }}
TOMBOLO__BACKUP__ARCHIVE_INTERVAL_S: {{ .archiveIntervalSeconds | int | quote }}
{{- end }}
TOMBOLO__BACKUP__S3_URL: {{ toJson .s3Url }}
TOMBOLO__BACKUP__S3_ENDPOINT: {{ toJson .s3Endpoint }}
TOMBOLO__BACKUP__S3_REGION: {{ toJson .s3Region }}
TOMBOLO__BACKUP__S3_MACHINE_ROLE: {{ toJson .s3MachineRole }}
{{- end }}
{{- end }}

{{/* Each name appears once. Those with a source come first, so that the others can use them as $(NAME). */}}
{{- define "tombolo.env" -}}
{{- $variables := deepCopy (.Values.env | default dict) }}
{{- range $name, $value := include "tombolo.variables" . | fromYaml }}
{{- if and $value (not (hasKey $variables $name)) }}
{{- $_ := set $variables $name $value }}
{{- end }}
{{- end }}
{{- range $name, $value := $variables }}
{{- if kindIs "map" $value }}
- { name: {{ quote $name }}, valueFrom: {{ toJson $value }} }
{{- end }}
{{- end }}
{{- range $name, $value := $variables }}
{{- if not (kindIs "map" $value) }}
- { name: {{ quote $name }}, value: {{ quote $value }} }
{{- end }}
{{- end }}
{{- end }}
