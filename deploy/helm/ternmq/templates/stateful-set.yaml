{{- include "ternmq.check" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name | quote }}
  labels: {{ include "ternmq.labels" . }}
spec:
  serviceName: {{ .Release.Name }}-members
  # the same as in TERNMQ_DLEGER_PEERS. docs/operations/raft.md describes how to change the members
  replicas: {{ .Values.replicas }}
  # a member alone never becomes ready, so the others must not wait for it
  podManagementPolicy: Parallel
  updateStrategy: { type: RollingUpdate }
  # official clients read their routes every 30 s, and learn of one change at a time. Older versions of
  # Kubernetes ignore this for Parallel
  minReadySeconds: 30
  selector:
    matchLabels: {{ include "ternmq.labels" . }}
  template:
    metadata:
      labels: {{ include "ternmq.labels" . }}
      {{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      # a leader that stops passes requests on for up to 31 s, and a stop takes up to 10 s more
      terminationGracePeriodSeconds: 45
      # variables of services would begin with TERNMQ_, as settings do
      enableServiceLinks: false
      automountServiceAccountToken: false
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ quote . }}
        {{- end }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{ toJson . }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{ toJson . }}
      {{- end }}
      affinity:
        podAntiAffinity:
          {{- if .Values.oneMemberPerNode }}
          # needs a node for each member. Remove this part for a trial on one
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{ include "ternmq.labels" . }}
          {{- end }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels: {{ include "ternmq.labels" . }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        # otherwise each start opens all files of the store to the group, also the key of the passwords
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: ternmq
          args: [start, -c, /etc/ternmq/secrets.conf]
          {{- include "ternmq.container" . | nindent 10 }}
          ports:
            {{- range include "ternmq.ports" . | fromYamlArray }}
            - { name: {{ .name }}, containerPort: {{ .port }} }
            {{- if and $.Values.external.enabled .direct }}
            - { name: {{ .name }}-direct, containerPort: {{ .direct.port }} }
            {{- end }}
            {{- end }}
            - { name: http, containerPort: 8082 }
            - { name: raft, containerPort: 40911 }
          # /healthz responds during a recovery and without a leader, so neither causes a restart
          startupProbe:
            httpGet: { path: /healthz, port: http }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 150
          livenessProbe:
            httpGet: { path: /healthz, port: http }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # an update or a drain stops the next member only when this one votes and has caught up
          readinessProbe:
            httpGet: { path: /readyz/in-sync, port: http }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
          # no limit of CPU: a leader that is throttled for 0.8 s is replaced
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
        {{- with .Values.backup }}
        {{- if .target }}
        - name: backup
          command: [sh, /opt/ternmq/deploy/container/backups.sh, "{{ int .everySeconds }}"]
          args: [{{ printf "%s/$(POD_NAME)" .target | quote }}, -c, /etc/ternmq/secrets.conf, --keep, "{{ int .keep }}"]
          {{- include "ternmq.container" $ | nindent 10 }}
            - { name: tmp, mountPath: /tmp }
          resources: {{ .resources | default dict | toJson }}
        {{- end }}
        {{- end }}
      volumes:
        - name: secrets
          secret:
            secretName: {{ .Values.secret.name | default .Release.Name | quote }}
            # 0440: the file belongs to root, and to fsGroup
            defaultMode: 288
            items: [{ key: secrets.conf, path: secrets.conf }]
        {{- with .Values.tls.secretName }}
        - name: tls
          secret:
            secretName: {{ quote . }}
            defaultMode: 288
            items:
              - { key: tls.crt, path: tls.crt }
              - { key: tls.key, path: tls.key }
              {{- if $.Values.tls.enforced }}
              - { key: ca.crt, path: ca.crt }
              {{- end }}
        {{- end }}
        {{- if (.Values.backup).target }}
        # a backup to a bucket prepares each file here
        - { name: tmp, emptyDir: {} }
        {{- end }}
  volumeClaimTemplates:
    {{- range list (list "data" .Values.storage.size) (list "backups" .Values.storage.backupSize) }}
    {{- if last . }}
    - metadata:
        name: {{ first . }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $.Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: { storage: {{ last . }} }
    {{- end }}
    {{- end }}
