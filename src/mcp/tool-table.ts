/** How an offered verb appears as a tool. */
export interface ToolTerms {
  /** For a model that chooses between tools: what it returns, when to use it, and what to do next. */
  readonly about: string
  /**
   * How a caller gets more rows. `skip`: by the number of rows that it has. `cursor`: by the verb's own cursor.
   * `own`: by the verb's own `skip`. Default: the result is not a list, or is that of a change.
   */
  readonly paging?: 'skip' | 'cursor' | 'own'
  /** The verb's own `max` has a small limit, so it keeps its default. */
  readonly keepsMax?: boolean
  /** Rows with a higher rank come first. Default: the order of the verb. */
  readonly rank?: (row: Readonly<Record<string, unknown>>) => number
  /** Whether the result is one message, whose body can be read in parts. */
  readonly isMessage?: boolean
  /** Whether a change only adds something, and replaces nothing. */
  readonly onlyAdds?: boolean
}

const list = (about: string, more: Partial<ToolTerms> = {}): ToolTerms => ({ about, paging: 'skip', ...more })

const paged = (about: string): ToolTerms => ({ about, paging: 'own' })

const byLag: Partial<ToolTerms> = { rank: ({ lag }) => Number(lag ?? 0) }

const newestFirst: Partial<ToolTerms> = { rank: ({ at }) => Date.parse(String(at)) }

/**
 * The tools, by the words of their verbs. Each description costs a model's attention, so verbs that repeat
 * others are left out, and so are those that stream (`tail`, `message export`).
 */
export const toolTable: Readonly<Record<string, ToolTerms>> = {
  'cluster problems': list(
    'Start here. Lists what is wrong now, worst first: stuck groups, slow members, dead letters, brokers that are down or behind, full disks. Each row has a finding, and the command that fixes or explains it. No rows: no known problem.',
  ),
  doctor: list(
    'Checks NameServers, brokers, addresses, clocks, disks, replication and backlogs. Failed checks come first, each with what to do. Use it when clients cannot connect or send. It sends no test message.',
    { rank: ({ isOk }) => (isOk ? 0 : 1) },
  ),
  'group summary': list(
    'Consumer groups, largest lag first: unread messages (lag), age of the oldest one (lagSeconds), members, dead letters and state.',
    byLag,
  ),
  'group queues': list(
    'The lag of one group in each queue, largest first, with the committed offset and the member that has the queue.',
    byLag,
  ),
  'group members': list(
    'The connected members of one group with their lag and filters. Shows which are slow, and whose subscriptions contradict each other.',
    byLag,
  ),
  'group history': list(
    'Past rates and lag of one group, newest first, and when its backlog is gone.',
    newestFirst,
  ),
  'group config': list(
    'The settings of one group on each broker, such as whether it may consume, and its retries.',
  ),
  'topic summary': list(
    'Topics, largest lag first, with their queues, number of messages, rate, and the groups that read them.',
    byLag,
  ),
  'topic describe': list('The settings of one topic, such as its retention and compaction.'),
  'topic history': list('Past rates, lag and size of one topic, newest first.', newestFirst),
  'topic status': list(
    'The first and last offset of each queue of one topic, and the time of its last message.',
  ),
  'message find': list('Finds the messages of a topic that have a key, such as an order number.', {
    keepsMax: true,
  }),
  'message browse': {
    about:
      'Reads the messages of a topic, newest first, without changing any group. Filters by time, tag, SQL92 or text. A page can be short or empty although more messages match: continue while there is a cursor.',
    paging: 'cursor',
  },
  'message get': { about: 'One message with all its fields, by its id.', isMessage: true },
  'message at': { about: 'One message with all its fields, by broker, queue and offset.', isMessage: true },
  'message explain': list(
    'Shows for each group whether it has consumed a message, and if not, why. Take broker, queue and offset from message_find or message_browse.',
  ),
  'trace show': list(
    'What clients with message trace have reported about one message: its send and its deliveries.',
  ),
  'dlq list': list(
    'The dead letters of a group: messages that it failed to handle, with their first topic, cause and reason, and whether they were redriven.',
  ),
  'offset changes': list(
    'Recent changes of the offsets of groups, with the id and broker that offset_undo needs.',
  ),
  'delay list': list('Delayed and timer messages that are not due yet, those due first.'),
  'transaction pending': list(
    'Transactional messages whose producer has neither committed nor rolled back, and open Kafka transactions, which hold up the consumers of their queues.',
  ),
  'transaction parked': list(
    'Transactional messages that the broker has stopped checking, after too many checks.',
  ),
  'client list': list('Connected producers and consumers with their group, address, language and version.'),
  'cluster groups': list('Broker groups with health, leader and keeper, also missing ones.'),
  'cluster machines': list('Machines with health and brokers, also missing ones.'),
  'cluster members': list('Members of broker groups with machine and applied revision.'),
  'cluster operations': list('Drains and other changes of the cluster: progress, and what they wait for.'),
  'broker summary': list('All brokers with role, version, rates and disk usage, also those that are down.'),
  'broker replication': list('How far each slave or member of a Raft group is behind its master or leader.'),
  'broker history': list(
    'Past rates, lag and disk usage, newest first, and when a disk is full.',
    newestFirst,
  ),
  'broker config': list('The settings of brokers. Give name for one setting.'),
  'broker audit': list(
    'The audit log, newest first: who changed something or read message bodies, and from where.',
  ),
  'acl users': list('The users of each broker, without their secrets.'),
  'acl list': list('The permissions of users on each broker.'),
  'acl test': list('Shows whether a user may do an action on a resource, and which policy decides that.'),
  'mqtt status': {
    about: 'Numbers of MQTT sessions and retained messages, and of dropped messages by reason.',
  },
  'session list': paged(
    'MQTT sessions by client id. Sort by backlog or dropped to find devices that miss messages.',
  ),
  'session subscriptions': paged('The filters of one MQTT session.'),
  'retained tree': paged('One level of the names of retained MQTT messages, with their numbers.'),
  'retained list': paged('The retained MQTT messages that match a filter.'),
  'vhost list': paged(
    'The virtual hosts, which contain the queues and exchanges of AMQP (RabbitMQ) clients.',
  ),
  'queue list': paged(
    'AMQP queues with their ready and unacknowledged messages, consumers and arguments. Sort by ready to find backlogs.',
  ),
  'queue history': list('Past rates and length of one AMQP queue, newest first.', newestFirst),
  'queue consumers': paged('The consumers of one AMQP queue.'),
  'queue browse': paged('The ready messages of one AMQP queue. It consumes nothing.'),
  'exchange list': paged('AMQP exchanges with their types.'),
  'binding list': paged('AMQP bindings: which routing keys lead from an exchange to a queue.'),

  'offset reset': {
    about:
      'Moves a group in a topic: back to consume messages again, or forward to skip them. In each row, a positive number of messages is consumed again, a negative one skipped. offset_undo reverses it.',
  },
  'offset undo': {
    about: 'Restores the offsets before a change on one broker. offset_changes lists the changes.',
  },
  'offset skip': {
    about:
      'Moves a group to the end of a topic. It skips all messages that it has not read. offset_undo reverses it, except retries.',
  },
  'offset clone': { about: 'Replaces the offsets of a group in a topic by those of another group.' },
  'dlq redrive': {
    about:
      'Delivers dead letters of a group again. Fix the cause of their failure first. Those that were sent before are skipped, so an interrupted call can be repeated.',
    onlyAdds: true,
  },
  'group rescue': {
    about:
      'Moves the unread messages of a group to a topic with more queues, so that more members can work on them. The group must then subscribe to that topic too.',
  },
  'group create': {
    about: 'Creates a consumer group, or changes its settings. Settings that you leave out stay.',
  },
  'group readable': { about: 'Allows or forbids a group to read a topic.' },
  'group delete': {
    about: 'Deletes a consumer group with its retries and dead letters. This cannot be undone.',
  },
  'topic create': {
    about:
      'Creates a topic, or changes it. Settings that you leave out stay. A lower retention deletes messages.',
  },
  'topic perm': { about: 'Allows or forbids all clients to read or write a topic.' },
  'topic delete': { about: 'Deletes a topic with all its messages. This cannot be undone.' },
  'message send': { about: 'Sends one message. All groups of the topic get it.', onlyAdds: true },
  'message skip': {
    about: 'Moves a group past the one message at which it is stuck. offset_undo reverses it.',
  },
  'message resend': {
    about: 'Adds a copy of a message to its queue. All groups of the topic get it again.',
    onlyAdds: true,
  },
  'topic purge': { about: 'Deletes all messages of a topic, and keeps the topic. This cannot be undone.' },
  'client close': { about: 'Closes the connection of one client. Most clients reconnect.' },
  'transaction resume': { about: 'Lets the broker check a parked transaction again.', onlyAdds: true },
  'vhost create': { about: 'Creates a virtual host, or changes its settings.' },
  'vhost delete': { about: 'Deletes a virtual host with all its queues. This cannot be undone.' },
  'queue create': { about: 'Creates a durable AMQP queue.', onlyAdds: true },
  'queue send': { about: 'Sends one message to an AMQP queue.', onlyAdds: true },
  'queue purge': { about: 'Deletes the ready messages of an AMQP queue. This cannot be undone.' },
  'queue delete': { about: 'Deletes an AMQP queue with its messages. This cannot be undone.' },
  'exchange create': { about: 'Creates a durable AMQP exchange.', onlyAdds: true },
  'exchange delete': { about: 'Deletes an AMQP exchange with its bindings.' },
  'exchange send': {
    about: 'Sends one message to an AMQP exchange.',
    onlyAdds: true,
  },
  'binding create': { about: 'Binds an AMQP queue or exchange to an exchange.', onlyAdds: true },
  'binding delete': { about: 'Deletes one AMQP binding.' },
  'mqtt send': { about: 'Publishes one MQTT message. Devices may act on it.' },
  'session disconnect': { about: 'Closes the connection of an MQTT client, and publishes its will.' },
  'session delete': { about: 'Deletes an MQTT session with its backlog. This cannot be undone.' },
  'retained delete': {
    about: 'Deletes the retained MQTT messages that match a filter. This cannot be undone.',
  },
  'cluster add-group': {
    about: 'Starts another broker group.',
  },
  'cluster drain-machine': { about: 'Begins to move all Raft members off a running or dead machine.' },
  'cluster activate-machine': { about: 'Lets a drained machine take brokers again.' },
  'cluster forget-machine': { about: 'Deletes a drained and stopped machine from the catalogue.' },
  'cluster drain-group': { about: 'Begins to move the sends of a broker group to the others.' },
  'cluster balance': { about: 'Begins to spread Raft leaders, or also members, evenly over the machines.' },
  'cluster cancel': { about: 'Cancels an operation of cluster_operations. Finished steps stay.' },
  'broker set': { about: 'Changes a setting of running brokers. It stays after a restart.' },
  'broker promote': {
    about:
      'Makes a slave the master of its group, or a member of a Raft group its leader. With force, messages can be lost.',
  },
  'acl create-user': { about: 'Creates a user. Its password stays in this conversation.' },
  'acl update-user': { about: 'Enables or disables a user, or changes its type or password.' },
  'acl delete-user': { about: 'Deletes a user and its permissions.' },
  'acl grant': { about: 'Allows or denies a user actions on resources.' },
  'acl change': { about: 'Replaces the permissions of a user for these resources.' },
  'acl revoke': { about: 'Removes the permissions of a user for one resource, or all of them.' },
}
