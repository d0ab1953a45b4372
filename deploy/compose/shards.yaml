# Two shards, which use two cores, for clients of all protocols (docs/operations/install.md):
#
#     docker compose -f deploy/compose/shards.yaml up
#
# Variables, from the environment or from a file .env beside this one:
#
#   MQ_BIND    IPv4 address of this machine on which the ports are published. Default: 127.0.0.1.
#              If it is set, clients need a user.
#   MQ_HOST    name or address that clients connect to. Default: MQ_BIND. Set it if that is 0.0.0.0.
#   MQ_AMQP_PORT, MQ_AMQP_MANAGEMENT_PORT, MQ_MQTT_PORT, MQ_OPENWIRE_PORT, MQ_STOMP_PORT    published ports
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
      TERNMQ_ADVERTISED_AMQP_ADDRESS: ${MQ_HOST:-${MQ_BIND:-127.0.0.1}}:${MQ_AMQP_PORT:-5672}
      TERNMQ_ADVERTISED_MQTT_ADDRESS: ${MQ_HOST:-${MQ_BIND:-127.0.0.1}}:${MQ_MQTT_PORT:-1883}
      TERNMQ_ADVERTISED_OPENWIRE_ADDRESS: ${MQ_HOST:-${MQ_BIND:-127.0.0.1}}:${MQ_OPENWIRE_PORT:-61616}
      TERNMQ_ADVERTISED_STOMP_ADDRESS: ${MQ_HOST:-${MQ_BIND:-127.0.0.1}}:${MQ_STOMP_PORT:-61613}
      TERNMQ_KAFKA_LISTEN_PORT: "9092"
      TERNMQ_AMQP_LISTEN_PORT: "5672"
      TERNMQ_AMQP_MANAGEMENT_PORT: "15672"
      TERNMQ_MQTT_LISTEN_PORT: "1883"
      TERNMQ_OPENWIRE_LISTEN_PORT: "61616"
      TERNMQ_STOMP_LISTEN_PORT: "61613"
      # clients in other containers use the NameServer broker:9877, which gives them the address broker:10911
      TERNMQ_BROKER_IP1: broker
      TERNMQ_NAMESRV_DIRECT_PORT: "9877"
      # likewise, Kafka clients in other containers use broker:19092. The second shard has 19093
      TERNMQ_KAFKA_DIRECT_PORT: "19092"
      TERNMQ_AUTO_CREATE_TOPIC_ENABLE: "true"
    expose: ["10921", "10923", "9093", "9092", "5672", "15672", "1883", "61616", "61613"]
    ports:
      - ${MQ_BIND:-127.0.0.1}:9876:9876
      - ${MQ_BIND:-127.0.0.1}:10911:10911
      - ${MQ_BIND:-127.0.0.1}:8081:8081
      # the second shard, and its gRPC
      - ${MQ_BIND:-127.0.0.1}:10921:10921
      - ${MQ_BIND:-127.0.0.1}:10923:10923
      # Kafka: one port per shard
      - ${MQ_BIND:-127.0.0.1}:9092-9093:9092-9093
      # the first shard passes these clients on to the shard of their virtual host
      - ${MQ_BIND:-127.0.0.1}:${MQ_AMQP_PORT:-5672}:5672
      - ${MQ_BIND:-127.0.0.1}:${MQ_AMQP_MANAGEMENT_PORT:-15672}:15672
      - ${MQ_BIND:-127.0.0.1}:${MQ_MQTT_PORT:-1883}:1883
      - ${MQ_BIND:-127.0.0.1}:${MQ_OPENWIRE_PORT:-61616}:61616
      - ${MQ_BIND:-127.0.0.1}:${MQ_STOMP_PORT:-61613}:61613
      # /metrics needs no user
      - 127.0.0.1:8082:8082
    volumes: ["data:/data", "secrets:/etc/ternmq:ro"]
    restart: unless-stopped
    stop_grace_period: 15s

volumes:
  secrets:
  data:
