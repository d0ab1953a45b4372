# docs/operations/install.md has the steps. All resources get the name of the release.

image:
  # There is no published image. Build deploy/container/Dockerfile, and push it to your registry.
  repository: registry.example.com/ternmq
  # Empty: the version of the chart.
  tag: ""
  # Empty: the default of Kubernetes.
  pullPolicy: ""
  # Names of Secrets.
  pullSecrets: []

# 3, 5 or 7. Choose it before the first installation: docs/operations/raft.md describes how to change the members.
replicas: 3
clusterDomain: cluster.local

# No limit of CPU: a leader that is throttled for 0.8 s is replaced.
resources:
  requests: { cpu: 500m, memory: 512Mi }
  limits: { memory: 1Gi }

# For each member. Kubernetes refuses later changes.
storage:
  size: 50Gi
  # Empty: the default class.
  className: ""
  # The size of a second volume, at /backups. Empty: none.
  backupSize: ""

# Regular backups, by a second container in each pod.
backup:
  # /backups, which requires storage.backupSize, or s3://bucket/prefix. Each pod adds its name. Empty: no backups.
  target: ""
  everySeconds: 3600
  keep: 24
  resources:
    requests: { cpu: 50m, memory: 128Mi }

# RocketMQ's remoting protocol and gRPC are always on.
protocols:
  kafka: true
  # 0-9-1 and 1.0
  amqp: true
  amqpManagement: true
  mqtt: true
  openwire: true
  stomp: true

# Further settings by their names in docs/reference/settings.md, such as `fileReservedTime: 168`.
# Put those with secrets, such as alertWebhookUrl, into secrets.conf instead.
settings: {}

secret:
  # A Secret with the key secrets.conf, which deploy/new-secrets.mjs writes. Empty: the name of the release.
  name: ""
  # A Secret whose keys become environment variables, such as AWS_ACCESS_KEY_ID for a bucket. Empty: none.
  variablesName: ""

tls:
  # A Secret with the keys tls.crt and tls.key. Empty: only gRPC has TLS, with a self-signed certificate.
  secretName: ""
  # Refuses plain connections, also between the members. The Secret then needs the key ca.crt too.
  enforced: false

# A Service for each pod, for clients outside of the cluster. {index} stands for the number of the pod.
external:
  enabled: false
  # LoadBalancer: the usual ports. NodePort: see nodePortPrefix.
  type: LoadBalancer
  # The host that these clients get. LoadBalancer: a name for each pod, such as mq-{index}.example.com.
  # NodePort: a name or an IPv4 address that leads to the nodes.
  host: ""
  # A node port is this number, the number of the pod, and two digits for the protocol: 30192 is Kafka at pod 1.
  nodePortPrefix: 30
  # The number of broker groups whose ports are opened. Raise it before `ternmq cluster add-group`.
  brokerGroups: 1
  # Of each Service. Their values can have {index}.
  annotations: {}
  # The networks that a load balancer admits. Empty: all.
  sourceRanges: []

# false allows a trial on one node.
oneMemberPerNode: true
nodeSelector: {}
tolerations: []
podAnnotations: {}
