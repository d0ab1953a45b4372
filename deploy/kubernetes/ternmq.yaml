# A Raft group of three with a catalogue, users and all protocols, for Kubernetes 1.28 or newer (docs/operations/install.md).
# Set `image` in a copy to the one that you have built, and create the Secret first:
#
#     node deploy/new-secrets.mjs secrets.conf
#     kubectl create secret generic ternmq --from-file=secrets.conf
#     kubectl apply -f deploy/kubernetes/ternmq.yaml
#
# Clients in the cluster use the Service ternmq, with the usual port of their protocol.
# Generated from deploy/helm/ternmq by `node scripts/manifests.mjs`. The chart also has TLS, backups and external access.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: "ternmq"
  labels: { app.kubernetes.io/name: "ternmq" }
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: "ternmq" }
---
apiVersion: v1
kind: Service
metadata:
  name: "ternmq"
  labels: { app.kubernetes.io/name: "ternmq" }
spec:
  selector: { app.kubernetes.io/name: "ternmq" }
  ports:
    - { name: namesrv, port: 9876, targetPort: namesrv }
    - { name: grpc, port: 8081, targetPort: grpc }
    - { name: kafka, port: 9092, targetPort: kafka }
    - { name: amqp, port: 5672, targetPort: amqp }
    - { name: amqp-management, port: 15672, targetPort: amqp-management }
    - { name: mqtt, port: 1883, targetPort: mqtt }
    - { name: openwire, port: 61616, targetPort: openwire }
    - { name: stomp, port: 61613, targetPort: stomp }
---
# The names of the members: ternmq-0.ternmq-members and so on.
apiVersion: v1
kind: Service
metadata:
  name: ternmq-members
  labels: { app.kubernetes.io/name: "ternmq" }
spec:
  clusterIP: None
  # no member is ready before they have found each other
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: "ternmq" }
  ports:
    - { name: namesrv, port: 9876, targetPort: namesrv }
    - { name: broker, port: 10911, targetPort: broker }
    - { name: broker-fast, port: 10909, targetPort: broker-fast }
    - { name: grpc, port: 8081, targetPort: grpc }
    - { name: kafka, port: 9092, targetPort: kafka }
    - { name: amqp, port: 5672, targetPort: amqp }
    - { name: amqp-management, port: 15672, targetPort: amqp-management }
    - { name: mqtt, port: 1883, targetPort: mqtt }
    - { name: openwire, port: 61616, targetPort: openwire }
    - { name: stomp, port: 61613, targetPort: stomp }
    - { name: http, port: 8082, targetPort: http }
    - { name: raft, port: 40911, targetPort: raft }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: "ternmq"
  labels: { app.kubernetes.io/name: "ternmq" }
spec:
  serviceName: ternmq-members
  # the same as in TERNMQ_DLEGER_PEERS. docs/operations/raft.md describes how to change the members
  replicas: 3
  # a member alone never becomes ready, so the others must not wait for it
  podManagementPolicy: Parallel
  updateStrategy: { type: RollingUpdate }
  # official clients read their routes every 30 s, and learn of one change at a time. Older versions of
  # Kubernetes ignore this for Parallel
  minReadySeconds: 30
  selector:
    matchLabels: { app.kubernetes.io/name: "ternmq" }
  template:
    metadata:
      labels: { app.kubernetes.io/name: "ternmq" }
    spec:
      # a leader that stops passes requests on for up to 31 s, and a stop takes up to 10 s more
      terminationGracePeriodSeconds: 45
      # variables of services would begin with TERNMQ_, as settings do
      enableServiceLinks: false
      automountServiceAccountToken: false
      affinity:
        podAntiAffinity:
          # needs a node for each member. Remove this part for a trial on one
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app.kubernetes.io/name: "ternmq" }
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels: { app.kubernetes.io/name: "ternmq" }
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
          image: "registry.example.com/ternmq:0.13.0"
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: POD_INDEX
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" } }
            - name: NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            # It ends with the domain of the cluster. A pod finds its whole name in its own /etc/hosts.
            # For a shorter one, DNS could still have the address of the pod before it.
            - name: MEMBERS
              value: ternmq-members.$(NAMESPACE).svc.cluster.local
            - name: TERNMQ_BROKER_IP1
              value: $(POD_NAME).$(MEMBERS)
            # for the broker, and for the command line in its pod
            - name: NAMESRV_ADDR
              value: ternmq-0.$(MEMBERS):9876;ternmq-1.$(MEMBERS):9876;ternmq-2.$(MEMBERS):9876
            - name: TERNMQ_ENABLE_DLEGER_COMMIT_LOG
              value: "true"
            - name: TERNMQ_DLEGER_PEERS
              value: n0-ternmq-0.$(MEMBERS):40911;n1-ternmq-1.$(MEMBERS):40911;n2-ternmq-2.$(MEMBERS):40911
            - name: TERNMQ_DLEGER_SELF_ID
              value: n$(POD_INDEX)
            # only new stores found a catalogue. Others get one by `ternmq cluster upgrade --keeper`
            - name: TERNMQ_CATALOGUE_GROUP
              value: "broker-a"
            - name: TERNMQ_AUTHENTICATION_ENABLED
              value: "true"
            - name: TERNMQ_AUTHORIZATION_ENABLED
              value: "true"
            - name: TERNMQ_KAFKA_LISTEN_PORT
              value: "9092"
            - name: TERNMQ_AMQP_LISTEN_PORT
              value: "5672"
            - name: TERNMQ_AMQP_MANAGEMENT_PORT
              value: "15672"
            - name: TERNMQ_MQTT_LISTEN_PORT
              value: "1883"
            - name: TERNMQ_OPENWIRE_LISTEN_PORT
              value: "61616"
            - name: TERNMQ_STOMP_LISTEN_PORT
              value: "61613"
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: secrets, mountPath: /etc/ternmq, readOnly: true }
          ports:
            - { name: namesrv, containerPort: 9876 }
            - { name: broker, containerPort: 10911 }
            - { name: broker-fast, containerPort: 10909 }
            - { name: grpc, containerPort: 8081 }
            - { name: kafka, containerPort: 9092 }
            - { name: amqp, containerPort: 5672 }
            - { name: amqp-management, containerPort: 15672 }
            - { name: mqtt, containerPort: 1883 }
            - { name: openwire, containerPort: 61616 }
            - { name: stomp, containerPort: 61613 }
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
            limits:
              memory: 1Gi
            requests:
              cpu: 500m
              memory: 512Mi
      volumes:
        - name: secrets
          secret:
            secretName: "ternmq"
            # 0440: the file belongs to root, and to fsGroup
            defaultMode: 288
            items: [{ key: secrets.conf, path: secrets.conf }]
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 50Gi }
