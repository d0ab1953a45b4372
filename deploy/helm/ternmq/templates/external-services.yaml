{{- $external := .Values.external }}
{{- range $index := until (ternary (int .Values.replicas) 0 $external.enabled) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $.Release.Name }}-{{ $index }}-external
  labels: {{ include "ternmq.labels" $ }}
  {{- with $external.annotations }}
  annotations:
    {{- range $key, $value := . }}
    {{ quote $key }}: {{ replace "{index}" (toString $index) $value | quote }}
    {{- end }}
  {{- end }}
spec:
  type: {{ $external.type }}
  {{- if and $external.sourceRanges (eq $external.type "LoadBalancer") }}
  loadBalancerSourceRanges: {{ toJson $external.sourceRanges }}
  {{- end }}
  # clients are sent to a certain member, also while it catches up
  publishNotReadyAddresses: true
  selector: { statefulset.kubernetes.io/pod-name: {{ $.Release.Name }}-{{ $index }} }
  # without the HTTP port, because /metrics needs no user
  ports:
    {{- range include "ternmq.ports" $ | fromYamlArray }}
    - name: {{ .name }}
      port: {{ .port }}
      targetPort: {{ .name }}
      {{- if eq $external.type "NodePort" }}
      nodePort: {{ include "ternmq.outerPort" (dict "external" $external "port" . "index" $index) }}
      {{- end }}
    {{- end }}
{{- end }}
