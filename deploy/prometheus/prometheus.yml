# An example for Prometheus. List the httpPort of every broker, also those of slaves and of all members of a
# Raft group. With --shards and --replicas these are 8083, 8084 and so on.
# Add the members that a machine gets from ternmq cluster add-group or from a drain.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - rules.yml

scrape_configs:
  # For TernMQ's boards and rules. The alert TernMQBrokerDown needs this name.
  - job_name: ternmq
    static_configs:
      - targets: &brokers ['localhost:8082']

  # Only for the boards of rocketmq-exporter. One of them selects by Cluster and Env.
  - job_name: ternmq-exporter
    params:
      style: [exporter]
    static_configs:
      - targets: *brokers
        labels: { Cluster: DefaultCluster, Env: production }
