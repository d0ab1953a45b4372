# An addition to group.yaml that backs up each member regularly (docs/operations/install.md):
#
#     docker compose -f deploy/compose/group.yaml -f deploy/compose/group-backup.yaml up
#
#   MQ_BACKUPS           absolute path of a folder that user 10001 can write to. Default: the volume backups
#   MQ_BACKUP_SECONDS    time between two backups. Default: 3600
#   MQ_BACKUP_KEEP       number of backups that stay. Default: 24
x-backup: &backup
  image: ternmq:local
  pull_policy: never
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  depends_on:
    secrets: { condition: service_completed_successfully }
  entrypoint: [sh, /opt/ternmq/deploy/container/backups.sh, "${MQ_BACKUP_SECONDS:-3600}"]
  network_mode: none
  healthcheck: { disable: true }
  restart: unless-stopped

services:
  backup-n0:
    <<: *backup
    command: /backups/n0 -c /etc/ternmq/secrets.conf --keep ${MQ_BACKUP_KEEP:-24}
    volumes: ["n0:/data", "secrets:/etc/ternmq:ro", "${MQ_BACKUPS:-backups}:/backups"]
  backup-n1:
    <<: *backup
    command: /backups/n1 -c /etc/ternmq/secrets.conf --keep ${MQ_BACKUP_KEEP:-24}
    volumes: ["n1:/data", "secrets:/etc/ternmq:ro", "${MQ_BACKUPS:-backups}:/backups"]
  backup-n2:
    <<: *backup
    command: /backups/n2 -c /etc/ternmq/secrets.conf --keep ${MQ_BACKUP_KEEP:-24}
    volumes: ["n2:/data", "secrets:/etc/ternmq:ro", "${MQ_BACKUPS:-backups}:/backups"]

volumes:
  backups:
