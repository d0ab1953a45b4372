{{/* What the containers of a pod have in common. It ends with the list of mounts. */}}
{{- define "ternmq.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
{{- with .Values.image.pullPolicy }}
imagePullPolicy: {{ . }}
{{- end }}
env:
  {{- include "ternmq.variables" . | nindent 2 }}
  {{- range $name, $value := .Values.settings }}
  {{- /* toJson prints large numbers without an exponent. Kubernetes reads $$ as $ */}}
  - name: {{ include "ternmq.variable" $name }}
    value: {{ kindIs "string" $value | ternary $value (toJson $value) | replace "$" "$$" | quote }}
  {{- end }}
{{- with .Values.secret.variablesName }}
envFrom: [{ secretRef: { name: {{ . | quote }} } }]
{{- end }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
volumeMounts:
  - { name: data, mountPath: /data }
  - { name: secrets, mountPath: /etc/ternmq, readOnly: true }
  {{- if .Values.tls.secretName }}
  - { name: tls, mountPath: /etc/ternmq-tls, readOnly: true }
  {{- end }}
  {{- if .Values.storage.backupSize }}
  - { name: backups, mountPath: /backups }
  {{- end }}
{{- end }}
