# An addition to group.yaml with which all ports accept only TLS (docs/operations/install.md):
#
#     docker compose -f deploy/compose/group.yaml -f deploy/compose/group-tls.yaml up
#
#   MQ_TLS     absolute path of a folder with server.pem, server.key and ca.pem, which user 10001 can read.
#              The certificate needs the hosts n0, n1, n2, and that of the clients.
x-tls: &tls
  environment:
    TERNMQ_TLS_SERVER_MODE: enforcing
    TERNMQ_TLS_SERVER_CERT_PATH: /etc/ternmq-tls/server.pem
    TERNMQ_TLS_SERVER_KEY_PATH: /etc/ternmq-tls/server.key
    TERNMQ_TLS_ENABLE: "true"
    TERNMQ_TLS_CLIENT_TRUST_CERT_PATH: /etc/ternmq-tls/ca.pem
    # for the command line in the container
    TERNMQ_TLS: /etc/ternmq-tls/ca.pem
  volumes: ["${MQ_TLS:?set it to the folder of the certificate}:/etc/ternmq-tls:ro"]

services:
  n0: *tls
  n1: *tls
  n2: *tls
