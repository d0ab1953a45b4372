# What `ternmq apply` creates: topics, a queue, and a user with permissions for each program.
topics:
  readings: { readQueues: 2, writeQueues: 2 }
  alarms: { readQueues: 1, writeQueues: 1 }
vhosts:
  /:
    queues:
      repairs: { type: quorum }
    bindings:
      # The key begins with the name of a topic, so the queue gets the records of that topic.
      - { source: amq.topic, destination: repairs, routing_key: alarms.# }
# Device users can log in only with MQTT. In a rule, %u is the user's name.
devices:
  pump-1: { password: pump-1-password }
deviceRules:
  all: ["write readings/%u", "read commands/%u"]
users:
  pumps: { external: true }
  monitor: { password: monitor-password }
  worker: { password: worker-password }
rights:
  # The messages of devices cross to and from other protocols with these permissions (mqttTopicUser).
  User:pumps:
    Topic:readings: { actions: [Pub], decision: Allow }
    Exchange:amq.topic: { actions: [Sub], decision: Allow }
  User:monitor:
    Topic:readings: { actions: [Sub], decision: Allow }
    Group:monitor: { actions: [Sub], decision: Allow }
    Topic:alarms: { actions: [Pub], decision: Allow }
  User:worker:
    Queue:repairs: { actions: [Sub], decision: Allow }
    Exchange:amq.topic: { actions: [Pub], decision: Allow }
