# A Raft group of three on one machine, each member with a NameServer (docs/operations/install.md):
#
#     docker compose -f deploy/compose/group.yaml up
#
# Clients use the NameServers 127.0.0.1:9876;127.0.0.1:9886;127.0.0.1:9896.
# Variables, from the environment or from a file .env beside this one:
#
#   MQ_BIND    IPv4 address of this machine on which the ports are published. Default: 127.0.0.1.
#              If it is set, clients need a user.
#   MQ_HOST    name or address that clients connect to. Default: MQ_BIND. Set it if that is 0.0.0.0.
#   MQ_NAMESRV_PORT_0, MQ_BROKER_PORT_0, MQ_GRPC_PORT_0, MQ_HTTP_PORT_0    the published ports of n0. n1 and n2
#              have the same variables with _1 and _2.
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
  restart: unless-stopped
  # a leader that stops passes requests on for up to 31 s
  stop_grace_period: 45s

x-settings: &settings
  TERNMQ_ENABLE_DLEGER_COMMIT_LOG: "true"
  TERNMQ_DLEGER_PEERS: n0-n0:40911;n1-n1:40911;n2-n2:40911
  # for the broker, and for the command line in its container
  NAMESRV_ADDR: n0:9876;n1:9876;n2:9876
  # clients in other containers use the NameServers n0:9877;n1:9877;n2:9877, which give them n0:10911 and so on
  TERNMQ_NAMESRV_DIRECT_PORT: "9877"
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
      TERNMQ_ADVERTISED_ADDRESS: ${MQ_HOST:-${MQ_BIND:-127.0.0.1}}:${MQ_BROKER_PORT_0:-10911}
      TERNMQ_ADVERTISED_GRPC_ADDRESS: ${MQ_HOST:-${MQ_BIND:-127.0.0.1}}:${MQ_GRPC_PORT_0:-8081}
    ports:
      - ${MQ_BIND:-127.0.0.1}:${MQ_NAMESRV_PORT_0:-9876}:9876
      - ${MQ_BIND:-127.0.0.1}:${MQ_BROKER_PORT_0:-10911}:10911
      - ${MQ_BIND:-127.0.0.1}:${MQ_GRPC_PORT_0:-8081}:8081
      - 127.0.0.1:${MQ_HTTP_PORT_0:-8082}:8082
    volumes: ["n0:/data", "secrets:/etc/ternmq:ro"]

  n1:
    <<: *member
    environment:
      <<: *settings
      TERNMQ_DLEGER_SELF_ID: n1
      TERNMQ_BROKER_IP1: n1
      TERNMQ_ADVERTISED_ADDRESS: ${MQ_HOST:-${MQ_BIND:-127.0.0.1}}:${MQ_BROKER_PORT_1:-10921}
      TERNMQ_ADVERTISED_GRPC_ADDRESS: ${MQ_HOST:-${MQ_BIND:-127.0.0.1}}:${MQ_GRPC_PORT_1:-8091}
    ports:
      - ${MQ_BIND:-127.0.0.1}:${MQ_NAMESRV_PORT_1:-9886}:9876
      - ${MQ_BIND:-127.0.0.1}:${MQ_BROKER_PORT_1:-10921}:10911
      - ${MQ_BIND:-127.0.0.1}:${MQ_GRPC_PORT_1:-8091}:8081
      - 127.0.0.1:${MQ_HTTP_PORT_1:-8092}:8082
    volumes: ["n1:/data", "secrets:/etc/ternmq:ro"]

  n2:
    <<: *member
    environment:
      <<: *settings
      TERNMQ_DLEGER_SELF_ID: n2
      TERNMQ_BROKER_IP1: n2
      TERNMQ_ADVERTISED_ADDRESS: ${MQ_HOST:-${MQ_BIND:-127.0.0.1}}:${MQ_BROKER_PORT_2:-10931}
      TERNMQ_ADVERTISED_GRPC_ADDRESS: ${MQ_HOST:-${MQ_BIND:-127.0.0.1}}:${MQ_GRPC_PORT_2:-8101}
    ports:
      - ${MQ_BIND:-127.0.0.1}:${MQ_NAMESRV_PORT_2:-9896}:9876
      - ${MQ_BIND:-127.0.0.1}:${MQ_BROKER_PORT_2:-10931}:10911
      - ${MQ_BIND:-127.0.0.1}:${MQ_GRPC_PORT_2:-8101}:8081
      - 127.0.0.1:${MQ_HTTP_PORT_2:-8102}:8082
    volumes: ["n2:/data", "secrets:/etc/ternmq:ro"]

volumes:
  secrets:
  n0:
  n1:
  n2:
