# Two shards, which use two cores and also serve Kafka clients (docs/operations/install.md):
#
#     docker compose -f deploy/compose/shards.yaml up
#
# Variables, from the environment or from a file .env beside this one:
#
#   MQ_BIND    IPv4 address of this machine on which the ports are published. Default: 127.0.0.1.
#              If it is set, clients need a user.
#   MQ_HOST    name or address that clients connect to. Default: MQ_BIND. Set it if that is 0.0.0.0.
#
# A third shard needs the ports 10931, 10933 and 9094, and so on. Clients must reach those of all shards.
name: ternmq-shards

x-container: &container
  image: ternmq:local
  pull_policy: never
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

services:
  # builds the image if it is missing, writes random secrets at the first start, and ends
  secrets:
    <<: *container
    build: { context: ../.., dockerfile: deploy/container/Dockerfile }
    entrypoint: [node, /opt/ternmq/deploy/new-secrets.mjs, /data/secrets.conf]
    network_mode: none
    healthcheck: { disable: true }
    volumes: ["secrets:/data"]

  broker:
    <<: *container
    depends_on:
      secrets: { condition: service_completed_successfully }
    # without users, the ports are published on 127.0.0.1 only
    command: >-
      start --shards 2 -c /etc/ternmq/secrets.conf --insecure-open
      ${MQ_BIND:+--authentication-enabled true --authorization-enabled true}
    environment:
      TERNMQ_ADVERTISED_ADDRESS: ${MQ_HOST:-${MQ_BIND:-127.0.0.1}}:10911
      TERNMQ_ADVERTISED_GRPC_ADDRESS: ${MQ_HOST:-${MQ_BIND:-127.0.0.1}}:8081
      TERNMQ_ADVERTISED_KAFKA_ADDRESS: ${MQ_HOST:-${MQ_BIND:-127.0.0.1}}:9092
      TERNMQ_KAFKA_LISTEN_PORT: "9092"
      # clients in other containers use the NameServer broker:9877, which gives them the address broker:10911
      TERNMQ_BROKER_IP1: broker
      TERNMQ_NAMESRV_DIRECT_PORT: "9877"
      TERNMQ_AUTO_CREATE_TOPIC_ENABLE: "true"
    expose: ["10921", "10923", "9092", "9093"]
    ports:
      - ${MQ_BIND:-127.0.0.1}:9876:9876
      - ${MQ_BIND:-127.0.0.1}:10911:10911
      - ${MQ_BIND:-127.0.0.1}:8081:8081
      # the second shard, and its gRPC
      - ${MQ_BIND:-127.0.0.1}:10921:10921
      - ${MQ_BIND:-127.0.0.1}:10923:10923
      # Kafka: one port per shard
      - ${MQ_BIND:-127.0.0.1}:9092-9093:9092-9093
      # /metrics needs no user
      - 127.0.0.1:8082:8082
    volumes: ["data:/data", "secrets:/etc/ternmq:ro"]
    restart: unless-stopped
    stop_grace_period: 15s

volumes:
  secrets:
  data:
