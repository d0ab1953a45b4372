# An addition to group.yaml that publishes the ports of a second broker group (docs/operations/install.md).
# Use it before you run `ternmq cluster add-group`:
#
#     docker compose -f deploy/compose/group.yaml -f deploy/compose/group-second.yaml up
#
#   MQ_SECOND_BROKER_PORT_0, MQ_SECOND_GRPC_PORT_0, MQ_SECOND_KAFKA_PORT_0
#              the published ports of n0. n1 and n2 have the same variables with _1 and _2.
services:
  n0:
    expose: ["10921", "10923", "9093"]
    ports:
      - ${MQ_BIND:-127.0.0.1}:${MQ_SECOND_BROKER_PORT_0:-11911}:10921
      - ${MQ_BIND:-127.0.0.1}:${MQ_SECOND_GRPC_PORT_0:-8181}:10923
      - ${MQ_BIND:-127.0.0.1}:${MQ_SECOND_KAFKA_PORT_0:-9192}:9093
  n1:
    expose: ["10921", "10923", "9093"]
    ports:
      - ${MQ_BIND:-127.0.0.1}:${MQ_SECOND_BROKER_PORT_1:-11921}:10921
      - ${MQ_BIND:-127.0.0.1}:${MQ_SECOND_GRPC_PORT_1:-8191}:10923
      - ${MQ_BIND:-127.0.0.1}:${MQ_SECOND_KAFKA_PORT_1:-9193}:9093
  n2:
    expose: ["10921", "10923", "9093"]
    ports:
      - ${MQ_BIND:-127.0.0.1}:${MQ_SECOND_BROKER_PORT_2:-11931}:10921
      - ${MQ_BIND:-127.0.0.1}:${MQ_SECOND_GRPC_PORT_2:-8201}:10923
      - ${MQ_BIND:-127.0.0.1}:${MQ_SECOND_KAFKA_PORT_2:-9194}:9093
