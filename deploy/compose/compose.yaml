# One broker with its NameServer, for clients of all protocols (docs/operations/install.md):
#
#     docker compose -f deploy/compose/compose.yaml up
#
# Variables, from the environment or from a file .env beside this one:
#
#   MQ_BIND    IPv4 address of this machine on which the ports are published. Default: 127.0.0.1.
#              If it is set, clients need a user.
#   MQ_HOST    name or address that clients connect to. Default: MQ_BIND. Set it if that is 0.0.0.0.
#   MQ_NAMESRV_PORT, MQ_BROKER_PORT, MQ_GRPC_PORT, MQ_HTTP_PORT, MQ_KAFKA_PORT, MQ_AMQP_PORT,
#   MQ_AMQP_MANAGEMENT_PORT, MQ_MQTT_PORT, MQ_OPENWIRE_PORT, MQ_STOMP_PORT    the published ports
name: ternmq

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
      start -c /etc/ternmq/secrets.conf --insecure-open
      ${MQ_BIND:+--authentication-enabled true --authorization-enabled true}
    environment:
      TERNMQ_ADVERTISED_ADDRESS: ${MQ_HOST:-${MQ_BIND:-127.0.0.1}}:${MQ_BROKER_PORT:-10911}
      TERNMQ_ADVERTISED_GRPC_ADDRESS: ${MQ_HOST:-${MQ_BIND:-127.0.0.1}}:${MQ_GRPC_PORT:-8081}
      TERNMQ_ADVERTISED_KAFKA_ADDRESS: ${MQ_HOST:-${MQ_BIND:-127.0.0.1}}:${MQ_KAFKA_PORT:-9092}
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
      # likewise, Kafka clients in other containers use broker:19092
      TERNMQ_KAFKA_DIRECT_PORT: "19092"
      TERNMQ_AUTO_CREATE_TOPIC_ENABLE: "true"
    expose: ["9092", "5672", "15672", "1883", "61616", "61613"]
    ports:
      - ${MQ_BIND:-127.0.0.1}:${MQ_NAMESRV_PORT:-9876}:9876
      - ${MQ_BIND:-127.0.0.1}:${MQ_BROKER_PORT:-10911}:10911
      - ${MQ_BIND:-127.0.0.1}:${MQ_GRPC_PORT:-8081}:8081
      - ${MQ_BIND:-127.0.0.1}:${MQ_KAFKA_PORT:-9092}:9092
      - ${MQ_BIND:-127.0.0.1}:${MQ_AMQP_PORT:-5672}:5672
      - ${MQ_BIND:-127.0.0.1}:${MQ_AMQP_MANAGEMENT_PORT:-15672}:15672
      - ${MQ_BIND:-127.0.0.1}:${MQ_MQTT_PORT:-1883}:1883
      - ${MQ_BIND:-127.0.0.1}:${MQ_OPENWIRE_PORT:-61616}:61616
      - ${MQ_BIND:-127.0.0.1}:${MQ_STOMP_PORT:-61613}:61613
      # /metrics needs no user
      - 127.0.0.1:${MQ_HTTP_PORT:-8082}:8082
    volumes: ["data:/data", "secrets:/etc/ternmq:ro"]
    restart: unless-stopped
    stop_grace_period: 15s

volumes:
  secrets:
  data:
