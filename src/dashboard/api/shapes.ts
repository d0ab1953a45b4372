import { problemKinds } from '../../admin/reports/problem.ts'
import { DESTINATION_KINDS } from '../../protocol/model/destinations.ts'
import {
  booleanField,
  count,
  decimal,
  type Fields,
  listOf,
  objectOf,
  ref,
  type Schema,
  text,
  texts,
  timeFields,
  undescribedFields,
} from './fields.ts'
import { operationShapes } from './operation-shapes.ts'

const id = text('the unique id of the message')
const offsetId = text('the id that names its broker and its place in the log')
const keys = text('separated by spaces')
const command = text('a command for a shell that fixes it, or shows more')
const perm = text('R: consumers may read. W: producers may write')
const lag = count('unread messages')
const lagSeconds = decimal('age of the oldest unread message')
const committed = count('the next offset that the group reads')
const minOffset = count('the offset of the oldest message')
const maxOffset = count('the offset that the next message gets')
const brokerNames = text('names, joined by commas')
const brokerId = count('brokerId. That of a master is 0')
const member = text('its name in a Raft group')
const role = text('such as ASYNC_MASTER, SYNC_MASTER, SLAVE, LEADER, FOLLOWER or DOWN')
const protocol = text('remoting, grpc or kafka')
const subscribed = text('topics with their filters, such as orders(*)')
const delayKind = text('level or timer')
const delayer = { exchange: text('that delays an AMQP or JMS message'), vhost: text('of that exchange') }
const notes = text('hints for people, joined by semicolons')
const origins = text('for a queue: the queues where they died, with their numbers')
const dropped = objectOf({
  delayed: count("of a deletion's preview: timers and messages with a delay level"),
  half: count('open and parked transactions'),
  held: count('popped and not acknowledged'),
  retries: count('unread retries, and those that wait for their delay'),
  isPartial: booleanField('whether there can be more'),
})
const stored = timeFields('stored', 'when the broker stored it')
const lastStored = timeFields('lastStored', 'when the newest message was stored')
const queue = { broker: text(), queue: count() }
const client = { ...undescribedFields(text, 'client', 'address', 'language', 'version'), protocol }
const brokerIdentityFields = { ...undescribedFields(text, 'cluster', 'broker', 'address'), id: brokerId }
const changedBrokers = {
  brokers: count('brokers that were changed'),
  isMissing: booleanField('a deletion with ifExists found nothing to delete'),
}
const setting = {
  ...undescribedFields(text, 'name', 'value'),
  effect: text('none, if the server does not use it'),
}
const pendingMessageFields = { ...undescribedFields(text, 'broker', 'topic', 'tag'), id, keys, ...stored }
const groupRates = { clients: count(), topics: count(), tps: decimal('messages consumed per second') }

const display: Schema = {
  type: 'object',
  description:
    'other values for fields of this row, as the clients of its protocol see them, such as Kafka names',
}

const messageShapes = {
  ResentMessage: objectOf({ display, ...undescribedFields(text, 'topic', 'broker', 'id'), queue: count() }),
  Decoded: objectOf({
    format: text('avro or protobuf'),
    type: text('full name of the record or message'),
    schemaId: count('in the schema registry'),
    value: {
      type: ['object', 'array', 'string', 'number', 'boolean', 'null'],
      description: 'the fields. Integers of 64 bits are strings',
    },
    error: text('instead of the other fields: why the bytes are not decoded'),
  }),
  Message: objectOf({
    display,
    ...undescribedFields(text, 'topic', 'tag'),
    ...{ ...queue, offset: count('in its queue'), id, offsetId, keys, keyList: texts() },
    ...{ ...stored, ...timeFields('born', 'when the producer sent it') },
    body: text('decompressed, and read as UTF-8'),
    bodyBase64: text('the bytes of a body that is not text'),
    decodedBody: ref('Decoded'),
    decodedKey: ref('Decoded'),
    isBodyNull: booleanField('a Kafka producer has sent null, not an empty value'),
    keyBase64: text('the key of a Kafka record that has headerList'),
    headerList: listOf(
      objectOf({
        name: text(),
        value: { type: ['string', 'null'], description: 'its text, or 0x and its bytes' },
        valueBase64: text('the bytes of a value that is not text'),
      }),
      'all headers of a Kafka record that keys, propertyMap and body cannot express',
    ),
    isWaiting: booleanField('in the tail of a queue: whether the message was still ready when it was read'),
    isBodyCut: booleanField('message at returns the whole body'),
    bodyBytes: count('size of the whole body, if it is cut'),
    isBodyCompressed: booleanField('in an export: bodyBase64 is as stored, since it cannot be decompressed'),
    propertyMap: { type: 'object', additionalProperties: text() },
    properties: text('name=value, separated by spaces'),
    bornHost: text('address of the producer'),
    storeHost: text('address of the broker'),
    sizeBytes: count('size of its record in the log'),
    sysFlag: count('bits for compression, transaction and address types, as in RocketMQ'),
    flag: count('set by the producer'),
    reconsumeTimes: count('deliveries that have failed'),
    retries: count('reconsumeTimes, unless it is 0'),
    exchange: text('of a message in a queue. For a dead letter: the one before its death'),
    routingKey: text('as for exchange'),
  }),
  BrowsedMessage: objectOf({ cursor: text('in the last row, if there is a next page') }, 'Message'),
  Page: objectOf({ cursor: text('continues with the next page'), scanned: count('messages that were read') }),
  MessageCount: objectOf({ messages: count('returned'), scanned: count('of an export: read') }),
  SentMessage: objectOf({
    display,
    status: text(
      'SEND_OK; or stored, but not confirmed: FLUSH_DISK_TIMEOUT, FLUSH_SLAVE_TIMEOUT, SLAVE_NOT_AVAILABLE',
    ),
    ...{ topic: text(), id, offsetId, ...queue, offset: count('left out for a delayed message') },
  }),
  MessageFate: objectOf({
    display,
    ...{ group: text(), finding: text(), command, retries: count() },
    state: text(
      'consumed, waiting, noMembers, filtered, contradiction, retrying, deadLetter, disabled, skipped or unknown',
    ),
    ahead: count('unread messages before it in its queue'),
  }),
  TraceEvent: objectOf({
    display,
    ...{ ...timeFields('time', 'when it happened'), ...undescribedFields(text, 'group', 'topic'), id },
    what: text('begins with sent, handler started or handler ended'),
    client: text('its address'),
    costMs: count('duration'),
    result: text('ok or failed'),
  }),
  DeadLetter: objectOf(
    {
      origin: text('the topic that it was first sent to, or the queue where it died'),
      cause: text(
        'exhausted, rejected, unacknowledged, ordered, tooLarge, denied or unknown. In a queue also expired, maxlen or delivery_limit',
      ),
      deaths: count('in a queue: how often it has died at its origin for this cause'),
      reason: text('the error of its consumer, if that has given one'),
      isRedriven: booleanField('whether it was sent again'),
      error: text('of a redrive: why it could not be sent'),
    },
    'Message',
  ),
  Redrive: objectOf({
    matched: count('selected dead letters'),
    wouldSend: count('of a preview'),
    redriven: count('sent by this call'),
    skipped: count('sent by an earlier call'),
    failed: count(),
    origins,
  }),
  DeletedLetters: objectOf({ messages: count('deleted, or selected by a preview'), origins }),
  DeadLetterSource: objectOf({
    display,
    group: text('left out for a queue'),
    ...undescribedFields(text, 'queueName', 'vhost'),
    deadLetters: count(),
    deadLettersOpen: count('dead letters that were not redriven'),
  }),
  Delay: objectOf({
    ...delayer,
    display,
    ...pendingMessageFields,
    kind: delayKind,
    ...timeFields('due', 'when it is delivered'),
  }),
  DelayCount: objectOf({
    ...delayer,
    display,
    ...{ broker: text(), kind: delayKind, topic: text('of timers'), level: count('the delay level') },
    ...{ pending: count('messages'), ...timeFields('nextDue', 'when the next one is delivered') },
  }),
  PendingTransaction: objectOf({
    display,
    ...{
      ...pendingMessageFields,
      group: text('of the producer, or the Kafka transactional id'),
      ageSeconds: count(),
    },
    kind: text('rocketmq: a message. kafka: a transaction in one queue, without id, tag and keys'),
    ...{
      queue: count('of Kafka'),
      offset: count('of Kafka: its first record'),
      timeoutSeconds: count('of Kafka'),
    },
    held: count('of Kafka: records from its offset to the end of the queue'),
    checks: count('how often the broker has asked the producer'),
  }),
  ParkedTransaction: objectOf({ group: text('of the producer') }, 'Message'),
  ResumedTransaction: objectOf({ id: offsetId }),
}

const storageSizeFields = {
  sizeBytes: count('of its messages, on one replica of each broker'),
  localBytes: count('with tiered storage: the part of sizeBytes on disks'),
  remoteBytes: count('with tiered storage: the part of sizeBytes that only a bucket has'),
  deadBytes: count('of deleted messages whose space is not free yet'),
  retention: text('for people. The other fields about it are left out if the brokers differ'),
  retentionMs: count('how long messages are kept; -1 without a limit'),
  retentionBytes: count('how much each queue keeps; left out without a limit'),
  isCompacted: booleanField('whether older records of a key are deleted'),
  hasOwnRetention: booleanField(
    'whether a setting of the topic decides, so that a full disk deletes nothing early',
  ),
}

const topicShapes = {
  ChangedTopic: objectOf({ display, topic: text(), ...changedBrokers, notes, pending: dropped }),
  PurgedTopic: objectOf({
    isMissing: booleanField('with ifExists: there is no such topic'),
    messages: count('deleted offsets, also those of compacted records'),
  }),
  ChangedPerm: objectOf({ broker: text(), before: perm, now: perm }),
  TopicName: objectOf({
    display,
    topic: text(),
    groups: text('names, separated by spaces'),
    ...storageSizeFields,
  }),
  TopicSummary: objectOf({
    display,
    ...storageSizeFields,
    ...{ topic: text(), perm, brokers: brokerNames, messages: count('stored now'), ...lastStored },
    type: text('NORMAL, FIFO, DELAY, TRANSACTION, MIXED, UNSPECIFIED, RETRY, DLQ or SYSTEM'),
    queues: count('on all brokers'),
    readQueues: count('per broker'),
    writeQueues: count('per broker'),
    isOrdered: booleanField('whether clients use a fixed list of queues'),
    isStatic: booleanField('whether its queues keep their numbers when they move to another broker'),
    inPerSecond: decimal('messages'),
    groups: count('groups that consume it'),
    lag: count('unread messages of the group that has most'),
    groupList: listOf(objectOf({ group: text(), lag })),
  }),
  TopicSetting: objectOf({
    ...{ ...undescribedFields(text, 'broker', 'setting'), value: text('left out if it is not set') },
    note: text('why the value is not fully honoured; left out if it is'),
    config: text('its name for the option config of topic create, if that changes it'),
  }),
  TopicRoute: objectOf({
    ...{
      ...undescribedFields(text, 'broker', 'cluster'),
      ...undescribedFields(count, 'readQueues', 'writeQueues'),
      perm,
    },
    addresses: text('brokerId=host:port, separated by spaces'),
  }),
  TopicQueue: objectOf({ ...queue, minOffset, maxOffset, messages: count('stored now'), ...lastStored }),
}

const groupShapes = {
  ChangedGroup: objectOf({ display, group: text(), ...changedBrokers, notes, pending: dropped }),
  GroupConfig: objectOf({
    broker: text(),
    ...undescribedFields(booleanField, 'consumeEnable', 'consumeBroadcastEnable', 'consumeMessageOrderly'),
    retryQueueNums: count('queues of its retry topic'),
    retryMaxTimes: count('retries before a message becomes a dead letter'),
    brokerId: count('the replica that it reads from'),
    slowBrokerId: count('the replica that it reads from when it is far behind'),
    notify: booleanField('whether members are notified when others join or leave'),
  }),
  GroupReadable: objectOf({
    display,
    ...undescribedFields(text, 'group', 'topic'),
    readable: booleanField(),
  }),
  GroupLag: objectOf({ display, group: text(), lag, ...groupRates }),
  GroupProgress: objectOf(
    {
      ...{ topic: text('with a group, rows are about queues; without, about groups'), ...queue },
      ...{ committed, maxOffset, client: text('the member that consumes the queue') },
      ...timeFields('lastConsumed', 'when the last consumed message was stored'),
    },
    'GroupLag',
  ),
  GroupSummary: objectOf({
    display,
    ...{ group: text(), members: count(), lagSeconds, outPerSecond: decimal('messages') },
    state: text(
      'ok; idle (no members, no lag); noMembers (with lag); stuck (members, old lag, no progress); behind; disabled',
    ),
    lag: count('unread messages, without retries'),
    inFlight: count('popped messages that are not acknowledged'),
    inFlightSeconds: count('for how long the oldest of them has been held, without ordered ones'),
    retryLag: count('unread messages of its retry topic'),
    deadLetters: count(),
    deadLettersOpen: count('dead letters that were not redriven'),
    topicList: listOf(objectOf({ topic: text(), lag, lagSeconds })),
    ...undescribedFields(booleanField, 'isEnabled', 'isBroadcasting'),
    hasContradiction: booleanField('whether its members contradict each other'),
  }),
  GroupQueue: objectOf({
    display,
    ...{ topic: text(), ...queue, committed, maxOffset, lag, lagSeconds },
    inFlight: count('popped messages that are not acknowledged'),
    member: text('id of the client that consumes it'),
  }),
  GroupMember: objectOf({
    display,
    ...{ ...client, queues: count(), lag, lagSeconds, subscribed },
    isPopping: booleanField('whether it pops, and so has no queues and no lag of its own'),
    inFlight: count('if it pops: the messages that it has received and not acknowledged'),
    inFlightSeconds: count('for how long it has had the oldest of them'),
    isSlow: booleanField('whether it is much further behind than the others'),
    subscriptionList: listOf(objectOf(undescribedFields(text, 'topic', 'filter'))),
    contradictionList: texts('topics about which the members disagree'),
  }),
  MemberQueue: objectOf({
    display,
    ...{ ...undescribedFields(text, 'client', 'topic'), ...queue },
    commitOffset: count('the next offset, as the client has it'),
    cached: count('messages that it holds'),
    perSecond: decimal('messages of the topic that it consumes'),
    stack: text('its threads, in a row of their own'),
  }),
  Connection: objectOf({
    display,
    ...{ ...undescribedFields(text, 'clientId', 'clientAddr', 'language'), protocol },
    version: count('the number of a RocketMQ release'),
    versionText: text('the version of a gRPC client'),
  }),
  ConsumerConnection: objectOf(
    { subscribed, contradiction: text('in what the members differ, if they do') },
    'Connection',
  ),
  ProducerConnection: objectOf(undescribedFields(text, 'broker', 'group'), 'Connection'),
  Client: objectOf({
    display,
    ...{ ...client, kind: text('producer or consumer'), group: text(), brokers: brokerNames },
    user: text('if it has logged in, and the caller may see that'),
    library: text('its name, as the client reports it'),
    uses: text('some queues and exchanges that it consumes from or has last sent to, or its MQTT session'),
    useList: { type: 'array', items: objectOf(undescribedFields(text, 'kind', 'name', 'vhost')) },
    ...timeFields('lastHeartbeat', 'its last heartbeat'),
  }),
  RescuedQueue: objectOf({
    ...{ ...queue, from: count('the first offset'), to: count('the offset after the last') },
    messages: count('of a preview: messages to move'),
    moved: count(),
    skipped: count('moved by an earlier call'),
  }),
  QueueOffset: objectOf({ ...queue, committed, minOffset, maxOffset, lag }),
  MovedOffset: objectOf({
    ...{ ...queue, before: count('the previous offset'), now: count('the new offset') },
    messages: count('consumed again if positive, skipped if negative. Unknown without a previous offset'),
    undoId: count('the id for offset undo'),
  }),
  ClosedConnection: objectOf({ address: text() }),
  ClonedOffsets: objectOf({ display, from: text('a group'), to: text('a group'), topic: text() }),
  OffsetChange: objectOf({
    display,
    ...{
      ...undescribedFields(text, 'broker', 'group', 'topic'),
      id: count('for offset undo'),
      queues: count(),
    },
    ...{ kind: text('reset, clone or undo'), ...timeFields('at', 'when it was made') },
  }),
}

const brokerShapes = {
  Broker: objectOf({
    ...{ ...brokerIdentityFields, version: text(), error: text('why it has no figures') },
    ...{ inTps: decimal('messages stored per second'), outTps: decimal('messages delivered per second') },
    ...{ diskRatio: decimal('used part of the disk, 0 to 1'), active: text('isActive as a text') },
    isActive: booleanField('whether it serves as a master'),
    ...undescribedFields(
      () => count('messages, with more'),
      'inYesterday',
      'outYesterday',
      'inToday',
      'outToday',
    ),
  }),
  BrokerSummary: objectOf({
    ...{
      ...brokerIdentityFields,
      member,
      role,
      isUp: booleanField(),
      ...undescribedFields(text, 'problem', 'version'),
    },
    product: text('TernMQ or RocketMQ'),
    protocols: text('joined by commas. Only with the option protocols'),
    inPerSecond: decimal('messages. Left out for replicas, so that a sum counts each once'),
    outPerSecond: decimal('messages'),
    inTotal: count('messages since its start. Left out for replicas'),
    outTotal: count('messages since its start'),
    atMs: count('when the totals were read, in ms since 1970'),
    diskPercent: decimal('used part of the disk'),
    diskFreeBytes: count(),
    memoryPercent: count('used part of the memory budget'),
    memoryUse: text('that use by kind, the largest first'),
    tierUrl: text('its folder in the bucket. The tier fields are left out without tiered storage'),
    tierRole: text('owner, replica, or waiting: a master that does not own the bucket'),
    tierProblem: text(),
    tierLagSeconds: count('since the bucket had all messages. Left out for replicas'),
    tierLagBytes: count('of the log that the bucket lacks. Left out for replicas'),
    tierBytes: count('of the history and the log copy in the bucket'),
    connections: count('connected clients'),
    ...timeFields('started', 'its start'),
  }),
  BrokerFigure: objectOf(undescribedFields(text, 'broker', 'name', 'value')),
  BrokerSetting: objectOf({
    ...{ broker: text(), ...setting },
    isDynamic: booleanField('whether broker set can change it'),
  }),
  NamesrvSetting: objectOf({ namesrv: text('its address'), ...setting }),
  ChangedSetting: {
    ...objectOf({ settingsWithoutEffect: text('its name, if the brokers do not use it') }),
    additionalProperties: text('the new value, under the name of the setting'),
  },
  Replica: objectOf({
    ...{ ...undescribedFields(text, 'broker', 'address', 'problem'), id: brokerId, role, member },
    ...{ processId: count(), isInSync: booleanField(), bytesPerSecond: decimal('rate of copying') },
    maxOffset: count('the end of its log, in bytes'),
    behind: count('bytes that it lacks'),
    version: text('the TernMQ version, or RocketMQ'),
    featureLevel: count('the feature level in its store'),
    featureLevelMax: count('the highest feature level that its program supports'),
    features: listOf(text('a feature above level 1 that its program supports')),
    behindSeconds: decimal('for how long it has been behind'),
    inSync: count('slaves or followers of its group that are in sync'),
    ...{ replica: text('of a slave: as address'), ackOffset: count('of a slave: as maxOffset') },
    ...{ term: count('of Raft'), leader: text('the member that leads'), raftAddress: text() },
    raftGroup: text('the id of its Raft group'),
  }),
  LeaderChange: objectOf({
    ...{
      ...timeFields('at', 'when it changed'),
      ...undescribedFields(text, 'broker', 'address'),
      term: count('of Raft'),
    },
    leader: text('the name of a Raft member, or the address of a master'),
    before: text('the previous leader'),
  }),
  HistoryStep: objectOf({
    ...timeFields('at', 'when the last sample of this step was taken'),
    ...undescribedFields(decimal, 'inPerSecond', 'outPerSecond'),
    lag: count('unread messages at that time. Of a queue: ready and unacknowledged ones'),
    lagMax: count('the highest lag in this step'),
    bytes: count('size of the messages'),
    diskPercent: decimal('usage of the fullest disk'),
  }),
  Forecast: objectOf({
    stepSeconds: count('time between two rows'),
    lagPerSecond: decimal('growth of the lag in the last steps. Negative if it shrinks'),
    lagGoneSeconds: count('time until the lag is 0, if it shrinks'),
    diskFullSeconds: count('time until the first disk is full, if one is filling'),
    diskFullAt: text('address of the broker with that disk'),
  }),
  Alert: objectOf({
    ...timeFields('since', 'when the problem was first seen'),
    ...timeFields('ended', 'when the alert has ended'),
    ...undescribedFields(text, 'kind', 'broker', 'brokerAddress', 'finding', 'unit'),
    ...undescribedFields(count, 'value', 'limit'),
    severity: text('critical or warning'),
    subject: text('the group, queue or broker'),
    isSent: booleanField('whether the webhook has accepted it'),
    command,
  }),
  Promotion: objectOf({ master: text('its address'), leader: member }),
  AuditEntry: objectOf({
    display,
    ...{
      ...timeFields('at', 'the first of these requests'),
      lastMs: count('the last one, in ms since 1970'),
    },
    ...{
      ...undescribedFields(text, 'user', 'details', 'brokerAddress'),
      broker: text('its name, or NameServer'),
    },
    address: text('of the caller'),
    via: text('the program, such as dashboard or mcp'),
    request: text('the name of the request code'),
    subject: text('such as Topic:orders Group:billing'),
    outcome: text('ok, refused or failed'),
    count: count('equal requests in this entry'),
  }),
  Cluster: objectOf({
    cluster: text(),
    ...undescribedFields(count, 'masters', 'replicas'),
    brokers: brokerNames,
  }),
  Destination: objectOf({
    display,
    kind: text(DESTINATION_KINDS.join(', ')),
    name: text('as its clients know it'),
    topic: text('the stored name of a topic'),
    group: text('the stored name of a group'),
    vhost: text('of a queue or exchange'),
    broker: text('of a queue, exchange or session'),
    state: text('ok, idle, behind, noMembers, stuck or disabled; of a session also offline'),
    hasContradiction: booleanField('whether the subscriptions of the members of a group differ'),
    backlog: count('unread and unacknowledged messages. That of a topic is the sum of its groups'),
    ageSeconds: count('of the oldest of them'),
    deadLetters: count('that were not sent again'),
    bytes: count('of a topic: its records. Otherwise the bodies'),
    consumers: count('of a topic: its groups'),
    ...undescribedFields(decimal, 'inPerSecond', 'outPerSecond'),
  }),
  Overview: objectOf({
    backlog: count('of all groups, queues and sessions'),
    ...undescribedFields(count, 'deadLetters', 'bytes'),
    areLettersKnown: booleanField('false if the dead letters of some groups are unknown'),
    areLettersOpen: booleanField('false if deadLetters can include some that were sent again'),
  }),
  Problem: objectOf({
    display,
    ...{
      ...undescribedFields(text, 'group', 'topic', 'broker', 'address', 'client', 'user', 'finding'),
      command,
    },
    queue: count('for stuck: the queue that has made no progress for the longest time'),
    vhost: text(),
    queueName: text('a queue of that virtual host'),
    exchange: text('an exchange of that virtual host'),
    session: text('the client id of an MQTT session'),
    machine: text(),
    operation: count('its id'),
    severity: text('critical or warning'),
    kind: text(problemKinds.join(', ')),
    count: decimal(
      'messages; for replicaBehind bytes, for disk percent, for blockedPublishers connections, for takeovers their number',
    ),
  }),
  Check: objectOf({
    display,
    ...{ ok: text('yes, NO or skipped'), isOk: booleanField('false only for NO') },
    ...{ what: text('what was checked'), finding: text(), todo: text('what to do about it') },
  }),
}

const userShapes = {
  ChangedUser: objectOf(changedBrokers),
  User: objectOf({
    ...undescribedFields(text, 'broker', 'user'),
    ...{ type: text('Normal or Super'), status: text('enable or disable') },
    roles: text('its roles, joined by commas'),
    isExternal: booleanField('it has no password, and logs in with a token or a certificate'),
    isHashed: booleanField('it has only password hashes, so RocketMQ clients cannot use it'),
  }),
  Permission: objectOf({
    ...{ broker: text(), subject: text('User:name'), policy: text('Custom or Default') },
    ...{ resource: text('such as Topic:orders'), actions: text('joined by commas') },
    decision: text('Allow or Deny'),
    from: text('source addresses, joined by commas. Empty: all'),
  }),
  PermissionTest: objectOf({
    ...{ ...undescribedFields(text, 'broker', 'reason'), isAllowed: booleanField() },
    ...{ policy: text('the one that decides'), sourceIp: text('the address that was tested') },
  }),
}

/** The schemas of the commands' rows and records. Generated clients name their types after these keys. */
export const shapes: Fields = {
  ...messageShapes,
  ...topicShapes,
  ...groupShapes,
  ...brokerShapes,
  ...userShapes,
  ...operationShapes,
}
