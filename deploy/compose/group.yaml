# A cluster on one machine: a Raft group of three, with a catalogue and all protocols (docs/operations/install.md):
#
#     docker compose -f deploy/compose/group.yaml up
#
# Clients use the NameServers 127.0.0.1:9876;127.0.0.1:9886;127.0.0.1:9896.
# Variables, from the environment or from a file .env beside this one:
#
#   MQ_BIND    IPv4 address of this machine on which the ports are published. Default: 127.0.0.1.
#              If it is set, clients need a user.
#   MQ_HOST    name or address that clients connect to. Default: MQ_BIND. Set it if that is 0.0.0.0.
#   MQ_NAMESRV_PORT_0, MQ_BROKER_PORT_0, MQ_GRPC_PORT_0, MQ_HTTP_PORT_0, MQ_KAFKA_PORT_0, MQ_AMQP_PORT_0,
#   MQ_AMQP_MANAGEMENT_PORT_0, MQ_MQTT_PORT_0, MQ_OPENWIRE_PORT_0, MQ_STOMP_PORT_0
#              the published ports of n0. n1 and n2 have the same variables with _1 and _2.
#   TERNMQ_ALERT_WEBHOOK_URL    where alerts go. Default: only to the log
#
# group-tls.yaml, group-backup.yaml and group-second.yaml add TLS, backups, and the ports of a second broker group.
name: ternmq-group

x-container: &container
  image: ternmq:local
  pull_policy: never
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-member: &member
  <<: *container
  depends_on:
    secrets: { condition: service_completed_successfully }
  # without users, the ports are published on 127.0.0.1 only
  command: >-
    start -c /etc/ternmq/secrets.conf --insecure-open
    ${MQ_BIND:+--authentication-enabled true --authorization-enabled true}
  expose: ["9092", "5672", "15672", "1883", "61616", "61613"]
  restart: unless-stopped
  # a leader that stops passes requests on for up to 31 s
  stop_grace_period: 45s

x-settings: &settings
  TERNMQ_ENABLE_DLEGER_COMMIT_LOG: "true"
  TERNMQ_DLEGER_PEERS: n0-n0:40911;n1-n1:40911;n2-n2:40911
  # only new stores found a catalogue. Others get one by `ternmq cluster upgrade --keeper broker-a`
  TERNMQ_CATALOGUE_GROUP: broker-a
  # without a value: passed on if it is set
  TERNMQ_ALERT_WEBHOOK_URL:
  # for the broker, and for the command line in its container
  NAMESRV_ADDR: n0:9876;n1:9876;n2:9876
  # clients in other containers use the NameServers n0:9877;n1:9877;n2:9877, which give them n0:10911 and so on
  TERNMQ_NAMESRV_DIRECT_PORT: "9877"
  # likewise, Kafka clients in other containers use n0:19092,n1:19092,n2:19092
  TERNMQ_KAFKA_DIRECT_PORT: "19092"
  TERNMQ_KAFKA_LISTEN_PORT: "9092"
  TERNMQ_AMQP_LISTEN_PORT: "5672"
  TERNMQ_AMQP_MANAGEMENT_PORT: "15672"
  TERNMQ_MQTT_LISTEN_PORT: "1883"
  TERNMQ_OPENWIRE_LISTEN_PORT: "61616"
  TERNMQ_STOMP_LISTEN_PORT: "61613"
  TERNMQ_AUTO_CREATE_TOPIC_ENABLE: "true"

services:
  # builds the image if it is missing, writes random secrets at the first start, and ends
  secrets:
    <<: *container
    build: { context: ../.., dockerfile: deploy/container/Dockerfile }
    entrypoint: [node, /opt/ternmq/deploy/new-secrets.mjs, /data/secrets.conf]
    network_mode: none
    healthcheck: { disable: true }
    volumes: ["secrets:/data"]

  n0:
    <<: *member
    environment:
      <<: *settings
      TERNMQ_DLEGER_SELF_ID: n0
      TERNMQ_BROKER_IP1: n0
      # by default the host that clients get, which is the same for all three
      TERNMQ_MACHINE_NAME: n0
      TERNMQ_ADVERTISED_ADDRESS: ${MQ_HOST:-${MQ_BIND:-127.0.0.1}}:${MQ_BROKER_PORT_0:-10911}
      TERNMQ_ADVERTISED_GRPC_ADDRESS: ${MQ_HOST:-${MQ_BIND:-127.0.0.1}}:${MQ_GRPC_PORT_0:-8081}
      TERNMQ_ADVERTISED_KAFKA_ADDRESS: ${MQ_HOST:-${MQ_BIND:-127.0.0.1}}:${MQ_KAFKA_PORT_0:-9092}
      TERNMQ_ADVERTISED_AMQP_ADDRESS: ${MQ_HOST:-${MQ_BIND:-127.0.0.1}}:${MQ_AMQP_PORT_0:-5672}
      TERNMQ_ADVERTISED_MQTT_ADDRESS: ${MQ_HOST:-${MQ_BIND:-127.0.0.1}}:${MQ_MQTT_PORT_0:-1883}
      TERNMQ_ADVERTISED_OPENWIRE_ADDRESS: ${MQ_HOST:-${MQ_BIND:-127.0.0.1}}:${MQ_OPENWIRE_PORT_0:-61616}
      TERNMQ_ADVERTISED_STOMP_ADDRESS: ${MQ_HOST:-${MQ_BIND:-127.0.0.1}}:${MQ_STOMP_PORT_0:-61613}
      TERNMQ_PUBLISHED_PORTS: ${MQ_SECOND_BROKER_PORT_0:-11911}:10921,${MQ_SECOND_GRPC_PORT_0:-8181}:10923,${MQ_SECOND_KAFKA_PORT_0:-9192}:9093
    ports:
      - ${MQ_BIND:-127.0.0.1}:${MQ_NAMESRV_PORT_0:-9876}:9876
      - ${MQ_BIND:-127.0.0.1}:${MQ_BROKER_PORT_0:-10911}:10911
      - ${MQ_BIND:-127.0.0.1}:${MQ_GRPC_PORT_0:-8081}:8081
      - ${MQ_BIND:-127.0.0.1}:${MQ_KAFKA_PORT_0:-9092}:9092
      - ${MQ_BIND:-127.0.0.1}:${MQ_AMQP_PORT_0:-5672}:5672
      - ${MQ_BIND:-127.0.0.1}:${MQ_AMQP_MANAGEMENT_PORT_0:-15672}:15672
      - ${MQ_BIND:-127.0.0.1}:${MQ_MQTT_PORT_0:-1883}:1883
      - ${MQ_BIND:-127.0.0.1}:${MQ_OPENWIRE_PORT_0:-61616}:61616
      - ${MQ_BIND:-127.0.0.1}:${MQ_STOMP_PORT_0:-61613}:61613
      - 127.0.0.1:${MQ_HTTP_PORT_0:-8082}:8082
    volumes: ["n0:/data", "secrets:/etc/ternmq:ro"]

  n1:
    <<: *member
    environment:
      <<: *settings
      TERNMQ_DLEGER_SELF_ID: n1
      TERNMQ_BROKER_IP1: n1
      TERNMQ_MACHINE_NAME: n1
      TERNMQ_ADVERTISED_ADDRESS: ${MQ_HOST:-${MQ_BIND:-127.0.0.1}}:${MQ_BROKER_PORT_1:-10921}
      TERNMQ_ADVERTISED_GRPC_ADDRESS: ${MQ_HOST:-${MQ_BIND:-127.0.0.1}}:${MQ_GRPC_PORT_1:-8091}
      TERNMQ_ADVERTISED_KAFKA_ADDRESS: ${MQ_HOST:-${MQ_BIND:-127.0.0.1}}:${MQ_KAFKA_PORT_1:-9093}
      TERNMQ_ADVERTISED_AMQP_ADDRESS: ${MQ_HOST:-${MQ_BIND:-127.0.0.1}}:${MQ_AMQP_PORT_1:-5673}
      TERNMQ_ADVERTISED_MQTT_ADDRESS: ${MQ_HOST:-${MQ_BIND:-127.0.0.1}}:${MQ_MQTT_PORT_1:-1884}
      TERNMQ_ADVERTISED_OPENWIRE_ADDRESS: ${MQ_HOST:-${MQ_BIND:-127.0.0.1}}:${MQ_OPENWIRE_PORT_1:-61617}
      TERNMQ_ADVERTISED_STOMP_ADDRESS: ${MQ_HOST:-${MQ_BIND:-127.0.0.1}}:${MQ_STOMP_PORT_1:-61612}
      TERNMQ_PUBLISHED_PORTS: ${MQ_SECOND_BROKER_PORT_1:-11921}:10921,${MQ_SECOND_GRPC_PORT_1:-8191}:10923,${MQ_SECOND_KAFKA_PORT_1:-9193}:9093
    ports:
      - ${MQ_BIND:-127.0.0.1}:${MQ_NAMESRV_PORT_1:-9886}:9876
      - ${MQ_BIND:-127.0.0.1}:${MQ_BROKER_PORT_1:-10921}:10911
      - ${MQ_BIND:-127.0.0.1}:${MQ_GRPC_PORT_1:-8091}:8081
      - ${MQ_BIND:-127.0.0.1}:${MQ_KAFKA_PORT_1:-9093}:9092
      - ${MQ_BIND:-127.0.0.1}:${MQ_AMQP_PORT_1:-5673}:5672
      - ${MQ_BIND:-127.0.0.1}:${MQ_AMQP_MANAGEMENT_PORT_1:-15673}:15672
      - ${MQ_BIND:-127.0.0.1}:${MQ_MQTT_PORT_1:-1884}:1883
      - ${MQ_BIND:-127.0.0.1}:${MQ_OPENWIRE_PORT_1:-61617}:61616
      - ${MQ_BIND:-127.0.0.1}:${MQ_STOMP_PORT_1:-61612}:61613
      - 127.0.0.1:${MQ_HTTP_PORT_1:-8092}:8082
    volumes: ["n1:/data", "secrets:/etc/ternmq:ro"]

  n2:
    <<: *member
    environment:
      <<: *settings
      TERNMQ_DLEGER_SELF_ID: n2
      TERNMQ_BROKER_IP1: n2
      TERNMQ_MACHINE_NAME: n2
      TERNMQ_ADVERTISED_ADDRESS: ${MQ_HOST:-${MQ_BIND:-127.0.0.1}}:${MQ_BROKER_PORT_2:-10931}
      TERNMQ_ADVERTISED_GRPC_ADDRESS: ${MQ_HOST:-${MQ_BIND:-127.0.0.1}}:${MQ_GRPC_PORT_2:-8101}
      TERNMQ_ADVERTISED_KAFKA_ADDRESS: ${MQ_HOST:-${MQ_BIND:-127.0.0.1}}:${MQ_KAFKA_PORT_2:-9094}
      TERNMQ_ADVERTISED_AMQP_ADDRESS: ${MQ_HOST:-${MQ_BIND:-127.0.0.1}}:${MQ_AMQP_PORT_2:-5674}
      TERNMQ_ADVERTISED_MQTT_ADDRESS: ${MQ_HOST:-${MQ_BIND:-127.0.0.1}}:${MQ_MQTT_PORT_2:-1885}
      TERNMQ_ADVERTISED_OPENWIRE_ADDRESS: ${MQ_HOST:-${MQ_BIND:-127.0.0.1}}:${MQ_OPENWIRE_PORT_2:-61618}
      TERNMQ_ADVERTISED_STOMP_ADDRESS: ${MQ_HOST:-${MQ_BIND:-127.0.0.1}}:${MQ_STOMP_PORT_2:-61611}
      TERNMQ_PUBLISHED_PORTS: ${MQ_SECOND_BROKER_PORT_2:-11931}:10921,${MQ_SECOND_GRPC_PORT_2:-8201}:10923,${MQ_SECOND_KAFKA_PORT_2:-9194}:9093
    ports:
      - ${MQ_BIND:-127.0.0.1}:${MQ_NAMESRV_PORT_2:-9896}:9876
      - ${MQ_BIND:-127.0.0.1}:${MQ_BROKER_PORT_2:-10931}:10911
      - ${MQ_BIND:-127.0.0.1}:${MQ_GRPC_PORT_2:-8101}:8081
      - ${MQ_BIND:-127.0.0.1}:${MQ_KAFKA_PORT_2:-9094}:9092
      - ${MQ_BIND:-127.0.0.1}:${MQ_AMQP_PORT_2:-5674}:5672
      - ${MQ_BIND:-127.0.0.1}:${MQ_AMQP_MANAGEMENT_PORT_2:-15674}:15672
      - ${MQ_BIND:-127.0.0.1}:${MQ_MQTT_PORT_2:-1885}:1883
      - ${MQ_BIND:-127.0.0.1}:${MQ_OPENWIRE_PORT_2:-61618}:61616
      - ${MQ_BIND:-127.0.0.1}:${MQ_STOMP_PORT_2:-61611}:61613
      - 127.0.0.1:${MQ_HTTP_PORT_2:-8102}:8082
    volumes: ["n2:/data", "secrets:/etc/ternmq:ro"]

volumes:
  secrets:
  n0:
  n1:
  n2:
