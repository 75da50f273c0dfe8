{{- /*
A restore must not run beside its region. So one value, restore.from, both stops the region and starts this Job.
An anti-affinity keeps the Job apart from pods that are still stopping, so it needs no rights in Kubernetes.
It is no Helm hook, because a restore can outlast Helm's timeout, and a hook would run at every upgrade.

The Job needs a new directory, because the old one may hold writes that no peer has. A value that deleted the old
one would do so again whenever it stayed in a values file.
The Job passes --all only on request: an older image lacks that option, and a tag need not tell the image's release.
*/}}

{{- define "tombolo.restoreClaim" -}}
data-{{ .Release.Name }}-{{ int .Values.restore.node }}
{{- end }}

{{- define "tombolo.restorePod" -}}
metadata:
  # Its name differs from the region's, so that no Service sends it clients.
  {{- $labels := set (include "tombolo.labels" . | fromYaml) "app.kubernetes.io/name" "tombolo-restore" }}
  labels: {{ merge $labels (.Values.podLabels | default dict) | toJson }}
  annotations: {{ toJson .Values.podAnnotations }}
spec:
  {{- include "tombolo.pod" . | nindent 2 }}
  restartPolicy: Never
  affinity:
    {{- with (.Values.affinity).nodeAffinity }}
    nodeAffinity: {{ toJson . }}
    {{- end }}
    # All machines share this label's value. So the Job waits for the region's pods to end, and they for the Job.
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: kubernetes.io/os
          labelSelector:
            matchLabels: {{- include "tombolo.selector" . | nindent 14 }}
  containers:
    - name: restore
      {{- include "tombolo.container" . | nindent 6 }}
      args:
        - restore
        - --config
        - /etc/tombolo/tombolo.toml
        - --from
        - {{ quote .Values.restore.from }}
        {{- if .Values.restore.latest }}
        - --latest
        {{- end }}
        {{- if .Values.restore.space }}
        - --space
        - {{ quote .Values.restore.space }}
        {{- else if .Values.restore.all }}
        - --all
        {{- end }}
        {{- if .Values.restore.foreign }}
        - --foreign
        {{- end }}
        {{- if .Values.restore.oldPlacement }}
        - --old-placement
        {{- end }}
  volumes:
    {{- include "tombolo.volumes" . | nindent 4 }}
    - { name: data, persistentVolumeClaim: { claimName: {{ include "tombolo.restoreClaim" . }} } }
{{- end }}

{{- if (.Values.restore).from }}
{{- if ge (int .Values.restore.node) (include "tombolo.nodes" . | max 1) }}
{{- fail "restore.node must be the number of one of the region's pods, counted from 0" }}
{{- end }}
{{- $pod := include "tombolo.restorePod" . }}
apiVersion: batch/v1
kind: Job
metadata:
  # A Job's pod cannot be changed, so other values make another Job.
  name: {{ trunc 46 .Release.Name }}-restore-{{ sha256sum $pod | trunc 8 }}
  labels: {{- include "tombolo.labels" . | nindent 4 }}
spec:
  # A second try would find the files of the first, and hide its error.
  backoffLimit: 0
  template: {{- $pod | nindent 4 }}
{{- $claim := include "tombolo.restoreClaim" . }}
{{- if not (lookup "v1" "PersistentVolumeClaim" .Release.Namespace $claim) }}
---
# A StatefulSet without pods makes no claim. It later finds this one by its name.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $claim }}
  labels: {{- include "tombolo.selector" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
spec: {{- include "tombolo.claim" . | nindent 2 }}
{{- end }}
{{- end }}
