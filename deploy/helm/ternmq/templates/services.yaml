{{- $ports := include "ternmq.ports" . | fromYamlArray -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name | quote }}
  labels: {{ include "ternmq.labels" . }}
spec:
  selector: {{ include "ternmq.labels" . }}
  ports:
    {{- range $ports }}
    {{- if not .isOfPod }}
    - {{ include "ternmq.innerPort" (dict "port" . "isExternal" $.Values.external.enabled) }}
    {{- end }}
    {{- end }}
---
# The names of the members: {{ .Release.Name }}-0.{{ .Release.Name }}-members and so on.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-members
  labels: {{ include "ternmq.labels" . }}
spec:
  clusterIP: None
  # no member is ready before they have found each other
  publishNotReadyAddresses: true
  selector: {{ include "ternmq.labels" . }}
  ports:
    {{- range $ports }}
    - { name: {{ .name }}, port: {{ .port }}, targetPort: {{ .name }} }
    {{- end }}
    - { name: http, port: 8082, targetPort: http }
    - { name: raft, port: 40911, targetPort: raft }
