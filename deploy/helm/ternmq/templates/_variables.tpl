{{/* The variables that the chart gives each pod. */}}
{{- define "ternmq.variables" -}}
{{- $name := .Release.Name }}
{{- $external := .Values.external }}
{{- $nameServers := list }}
{{- $peers := list }}
{{- range until (int .Values.replicas) }}
{{- $nameServers = append $nameServers (printf "%s-%d.$(MEMBERS):9876" $name .) }}
{{- $peers = append $peers (printf "n%d-%s-%d.$(MEMBERS):40911" . $name .) }}
{{- end -}}
- name: POD_NAME
  valueFrom: { fieldRef: { fieldPath: metadata.name } }
- name: POD_INDEX
  valueFrom: { fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" } }
- name: NAMESPACE
  valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
# It ends with the domain of the cluster. A pod finds its whole name in its own /etc/hosts.
# For a shorter one, DNS could still have the address of the pod before it.
- name: MEMBERS
  value: {{ $name }}-members.$(NAMESPACE).svc.{{ .Values.clusterDomain }}
- name: TERNMQ_BROKER_IP1
  value: $(POD_NAME).$(MEMBERS)
{{- if $external.enabled }}
# by default the host that clients get, which can be the same for all pods
- name: TERNMQ_MACHINE_NAME
  value: $(POD_NAME).$(MEMBERS)
{{- end }}
# for the broker, and for the command line in its pod
- name: NAMESRV_ADDR
  value: {{ join ";" $nameServers }}
- name: TERNMQ_ENABLE_DLEGER_COMMIT_LOG
  value: "true"
- name: TERNMQ_DLEGER_PEERS
  value: {{ join ";" $peers }}
- name: TERNMQ_DLEGER_SELF_ID
  value: n$(POD_INDEX)
{{- if not (hasKey .Values.settings "catalogueGroup") }}
# only new stores found a catalogue. Others get one by `ternmq cluster upgrade --keeper`
- name: TERNMQ_CATALOGUE_GROUP
  value: {{ .Values.settings.brokerName | default "broker-a" | toString | replace "$" "$$" | quote }}
{{- end }}
- name: TERNMQ_AUTHENTICATION_ENABLED
  value: "true"
- name: TERNMQ_AUTHORIZATION_ENABLED
  value: "true"
{{- range include "ternmq.ports" . | fromYamlArray }}
{{- if .setting }}
- name: TERNMQ_{{ .setting }}
  value: "{{ .port }}"
{{- end }}
{{- if and $external.enabled .address }}
{{- $port := include "ternmq.outerPort" (dict "external" $external "port" . "index" "$(POD_INDEX)") }}
- name: TERNMQ_{{ .address }}
  value: {{ replace "{index}" "$(POD_INDEX)" $external.host }}:{{ $port }}
{{- end }}
{{- if and $external.enabled .direct }}
- name: TERNMQ_{{ .direct.setting }}
  value: "{{ .direct.port }}"
{{- end }}
{{- end }}
{{- if .Values.tls.secretName }}
- name: TERNMQ_TLS_SERVER_CERT_PATH
  value: /etc/ternmq-tls/tls.crt
- name: TERNMQ_TLS_SERVER_KEY_PATH
  value: /etc/ternmq-tls/tls.key
{{- end }}
{{- if .Values.tls.enforced }}
- name: TERNMQ_TLS_SERVER_MODE
  value: enforcing
- name: TERNMQ_TLS_ENABLE
  value: "true"
- name: TERNMQ_TLS_CLIENT_TRUST_CERT_PATH
  value: /etc/ternmq-tls/ca.crt
# for the command line in the pod
- name: TERNMQ_TLS
  value: /etc/ternmq-tls/ca.crt
{{- end }}
{{- end }}
