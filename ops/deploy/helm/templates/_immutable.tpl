{{/*
Kubernetes refuses to change the podManagementPolicy and the volumeClaimTemplates of a StatefulSet.
So the chart keeps an existing policy, and fails early, with the steps, if the values need such a change.
It does not take those steps itself. Helm does not own the claims, and a hook would need rights in Kubernetes and an
image with kubectl.
*/}}

{{/* The spec of the release's StatefulSet in the cluster, if there is one. */}}
{{- define "tombolo.existing" -}}
{{ (lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name).spec | default dict | toJson }}
{{- end }}

{{/* Only with Parallel does an upgrade replace a pod that is not ready, and a node start while another is not ready. */}}
{{- define "tombolo.podManagementPolicy" -}}
{{- $existing := include "tombolo.existing" . | fromJson }}
{{- if .Values.podManagementPolicy }}{{ .Values.podManagementPolicy }}
{{- else if .Values.database.urlSecret }}Parallel
{{- else if $existing }}{{ $existing.podManagementPolicy }}
{{- /* Even an empty list is an answer. `helm template` gets none, and so cannot rule out an existing StatefulSet. */}}
{{- else if lookup "apps/v1" "StatefulSet" .Release.Namespace "" }}Parallel
{{- else }}OrderedReady
{{- end }}
{{- end }}

{{/* A quantity in bytes. Kubernetes stores 1024Gi as 1Ti, so texts cannot be compared. */}}
{{- define "tombolo.bytes" -}}
{{- $units := dict "" 1 "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "Ki" 0x1p10 "Mi" 0x1p20 "Gi" 0x1p30 "Ti" 0x1p40 "Pi" 0x1p50 }}
{{- $unit := regexFind "[A-Za-z]*$" (toString .) }}
{{- if not (hasKey $units $unit) }}
{{- fail (printf "storage.size must be a size such as 50Gi, not %v" .) }}
{{- end }}
{{- toString . | trimSuffix $unit | float64 | mulf (get $units $unit) | printf "%.0f" }}
{{- end }}

{{- define "tombolo.recreateSteps" -}}
kubectl delete statefulset {{ .Release.Name }} --namespace {{ .Release.Namespace }} --cascade=orphan
{{- end }}

{{- define "tombolo.growSteps" -}}
{{- $patch := dict "spec" (dict "resources" (dict "requests" (dict "storage" .Values.storage.size))) }}
{{- range include "tombolo.nodes" . | int | until -}}
kubectl patch pvc data-{{ $.Release.Name }}-{{ . }} --namespace {{ $.Release.Namespace }} --patch '{{ toJson $patch }}'
{{ end }}
{{- include "tombolo.recreateSteps" . }}
{{- end }}

{{- define "tombolo.checkImmutable" -}}
{{- with $existing := include "tombolo.existing" . | fromJson }}
{{- $claim := (first $existing.volumeClaimTemplates).spec }}
{{- $class := $claim.storageClassName | default "" }}
{{- $size := $claim.resources.requests.storage }}
{{- $growth := sub (include "tombolo.bytes" $.Values.storage.size) (include "tombolo.bytes" $size) }}
{{- $policy := include "tombolo.podManagementPolicy" $ }}
{{- $move := "or restore the region onto a new volume; see docs/operating/kubernetes.md" }}
{{- $run := "Run this, which keeps the pods and their data, and then repeat the upgrade:" }}
{{- if ne $class ($.Values.storage.className | default "") }}
{{- fail (printf "A volume cannot change its class. Set storage.className to %q, %s" $class $move) }}
{{- else if lt $growth 0 }}
{{- fail (printf "A volume cannot shrink. Set storage.size to %s, %s" $size $move) }}
{{- else if gt $growth 0 }}
{{- fail (printf "Kubernetes cannot grow a volume through its StatefulSet. %s\n%s" $run (include "tombolo.growSteps" $ | indent 2)) }}
{{- else if ne $policy $existing.podManagementPolicy }}
{{- fail (printf "Kubernetes cannot change podManagementPolicy to %s. %s\n%s" $policy $run (include "tombolo.recreateSteps" $ | indent 2)) }}
{{- end }}
{{- end }}
{{- end }}
