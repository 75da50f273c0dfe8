apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "tombolo.labels" . | nindent 4 }}
spec:
  {{- if .Values.database.urlSecret }}
  replicas: {{ .Values.database.nodes }}
  # A node must be able to start while another one is not ready.
  podManagementPolicy: Parallel
  {{- else }}
  # Without a database, a region is one process.
  replicas: 1
  {{- end }}
  serviceName: {{ .Release.Name }}-replication
  selector:
    matchLabels: {{- include "tombolo.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "tombolo.labels" . | nindent 8 }}
      annotations: {{ toJson .Values.podAnnotations }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # A region hands over its tables before it stops.
      terminationGracePeriodSeconds: 90
      imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      affinity: {{ toJson .Values.affinity }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: tombolo
          {{- $repository := required "set image.repository to the place of your image" .Values.image.repository }}
          image: "{{ $repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          {{- if or .Values.env .Values.database.urlSecret }}
          env:
            {{- with .Values.database.urlSecret }}
            - { name: TOMBOLO__STORAGE__URL, valueFrom: { secretKeyRef: { name: {{ quote . }}, key: url } } }
            - { name: TOMBOLO__STORAGE__NODE, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: TOMBOLO__STORAGE__NODE_HOST, valueFrom: { fieldRef: { fieldPath: status.podIP } } }
            {{- end }}
            {{- range $name, $value := .Values.env }}
            - { name: {{ quote $name }}, value: {{ quote $value }} }
            {{- end }}
          {{- end }}
          {{- with .Values.envSecret }}
          envFrom:
            - secretRef: { name: {{ quote . }} }
          {{- end }}
          ports:
            {{- range $name, $port := .Values.ports }}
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
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - { name: settings, mountPath: /etc/tombolo, readOnly: true }
            - { name: data, mountPath: /var/lib/tombolo }
            # backup.directory must exist, and this mount creates it.
            - { name: data, mountPath: /var/lib/tombolo/backups, subPath: backups }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: settings
          secret:
            secretName: {{ required "set settingsSecret to the Secret with the region's folder" .Values.settingsSecret | quote }}
            defaultMode: 0440
        - { name: tmp, emptyDir: {} }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: { storage: {{ quote .Values.storage.size }} }
