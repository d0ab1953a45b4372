{{/* The labels of all resources, and the selector of the pods. A StatefulSet cannot change its selector. */}}
{{- define "ternmq.labels" -}}
{ app.kubernetes.io/name: {{ .Release.Name | quote }} }
{{- end }}

{{/*
The ports for clients that are on.
  digits    the end of its node ports
  setting   the variable that opens it
  address   the variable with the address that clients outside of the cluster get
  direct    with external access: the port at which clients in the cluster get the names of the pods
  isOfPod   clients use it only at a certain pod
*/}}
{{- define "ternmq.ports" -}}
- { name: namesrv, port: 9876, digits: "76", direct: { port: 9877, setting: NAMESRV_DIRECT_PORT } }
- { name: broker, port: 10911, digits: "11", address: ADVERTISED_ADDRESS, isOfPod: true }
- { name: broker-fast, port: 10909, digits: "09", isOfPod: true }
- { name: grpc, port: 8081, digits: "81", address: ADVERTISED_GRPC_ADDRESS }
{{- with .Values.protocols }}
{{- if .kafka }}
- name: kafka
  port: 9092
  digits: "92"
  setting: KAFKA_LISTEN_PORT
  address: ADVERTISED_KAFKA_ADDRESS
  direct: { port: 19092, setting: KAFKA_DIRECT_PORT }
{{- end }}
{{- if .amqp }}
- { name: amqp, port: 5672, digits: "72", setting: AMQP_LISTEN_PORT, address: ADVERTISED_AMQP_ADDRESS }
{{- end }}
{{- if .amqpManagement }}
- { name: amqp-management, port: 15672, digits: "73", setting: AMQP_MANAGEMENT_PORT }
{{- end }}
{{- if .mqtt }}
- { name: mqtt, port: 1883, digits: "83", setting: MQTT_LISTEN_PORT, address: ADVERTISED_MQTT_ADDRESS }
{{- end }}
{{- if .openwire }}
- { name: openwire, port: 61616, digits: "16", setting: OPENWIRE_LISTEN_PORT, address: ADVERTISED_OPENWIRE_ADDRESS }
{{- end }}
{{- if .stomp }}
- { name: stomp, port: 61613, digits: "13", setting: STOMP_LISTEN_PORT, address: ADVERTISED_STOMP_ADDRESS }
{{- end }}
{{- end }}
{{- /* Further broker groups keep their distance from these ports, and so from the node ports. */}}
{{- range untilStep 1 (.Values.external.brokerGroups | default 1 | int) 1 }}
- { name: broker-{{ . }}, port: {{ add 10911 (mul 10 .) }}, digits: "{{ add 11 (mul 10 .) }}", isOfPod: true }
- { name: broker-fast-{{ . }}, port: {{ add 10909 (mul 10 .) }}, digits: "{{ add 9 (mul 10 .) }}", isOfPod: true }
- { name: grpc-{{ . }}, port: {{ add 10913 (mul 10 .) }}, digits: "{{ add 13 (mul 10 .) }}", isOfPod: true }
{{- if $.Values.protocols.kafka }}
- { name: kafka-{{ . }}, port: {{ add 9092 . }}, digits: "{{ add 92 . }}", isOfPod: true }
{{- end }}
{{- end }}
{{- end }}

{{/* A port of a Service in the cluster. It takes `port` and `isExternal`. */}}
{{- define "ternmq.innerPort" -}}
{{- $suffix := and .isExternal (hasKey .port "direct") | ternary "-direct" "" -}}
{ name: {{ .port.name }}, port: {{ .port.port }}, targetPort: {{ .port.name }}{{ $suffix }} }
{{- end }}

{{/* The port that a client outside of the cluster uses. It takes `external`, `port` and the `index` of the pod. */}}
{{- define "ternmq.outerPort" -}}
{{- if eq .external.type "NodePort" -}}
{{ .external.nodePortPrefix }}{{ .index }}{{ .port.digits }}
{{- else -}}
{{ .port.port }}
{{- end }}
{{- end }}

{{/* The variable of a setting: brokerIP1 is TERNMQ_BROKER_IP1. */}}
{{- define "ternmq.variable" -}}
TERNMQ_{{ regexReplaceAll "([a-z0-9])([A-Z])" (regexReplaceAll "^dLeger" . "dleger") "${1}_${2}" | upper }}
{{- end }}

{{/* Refuses what the schema cannot, or not with a useful message. */}}
{{- define "ternmq.check" -}}
{{- if not (regexMatch "^[a-z]([a-z0-9-]{0,42}[a-z0-9])?$" .Release.Name) }}
{{- fail "the name of the release must begin with a letter, have no dot, and have at most 44 characters" }}
{{- end }}
{{- with .Values.external }}
{{- if and .enabled (not .host) }}
{{- fail "external.enabled requires external.host" }}
{{- end }}
{{- if and .enabled (eq .type "LoadBalancer") (not (contains "{index}" .host)) }}
{{- fail "each pod has its own load balancer, so external.host must contain {index}" }}
{{- end }}
{{- if and .enabled .sourceRanges (ne .type "LoadBalancer") }}
{{- fail "external.sourceRanges requires the type LoadBalancer: use a firewall for node ports" }}
{{- end }}
{{- end }}
{{- if and .Values.tls.enforced (not .Values.tls.secretName) }}
{{- fail "tls.enforced requires tls.secretName" }}
{{- end }}
{{- if and (eq ((.Values.backup).target | default "") "/backups") (not .Values.storage.backupSize) }}
{{- fail "backup.target /backups requires storage.backupSize. An existing release cannot get that volume: use a bucket" }}
{{- end }}
{{- $own := list }}
{{- range include "ternmq.variables" . | fromYamlArray }}
{{- $own = append $own .name }}
{{- end }}
{{- range $name, $_ := .Values.settings }}
{{- if has (include "ternmq.variable" $name) $own }}
{{- fail (printf "settings.%s is set by the chart: remove it" $name) }}
{{- end }}
{{- if has $name (list "initAuthenticationUser" "innerClientAuthenticationCredentials" "haSecret") }}
{{- fail (printf "settings.%s is a secret: put it into secrets.conf" $name) }}
{{- end }}
{{- end }}
{{- end }}
