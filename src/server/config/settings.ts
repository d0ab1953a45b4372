import { alertSettings } from '../../alerts/alert-settings.ts'
import { MqError } from '../../base/errors.ts'
import {
  addresses,
  autoFlag,
  dynamic,
  flag,
  integer,
  path,
  type Setting,
  secret,
  text,
  word,
} from '../../base/setting.ts'
import { HOST } from '../../base/written/address.ts'
import { BROKER_NAME_RULE } from '../../broker/broker-name.ts'
import { parseColdLimits } from '../../broker/tables/quotas/cold-limits.ts'
import { parseQuotaRules } from '../../broker/tables/quotas/quota-rules.ts'
import {
  bindSettingOf,
  hasMainPort,
  type Protocol,
  type SettingTable,
} from '../../modules/contract/protocol.ts'
import { metricsSettings } from '../../monitoring/metrics-settings.ts'
import { trendSettings } from '../../monitoring/trends/trend-settings.ts'
import { messageRequestModes } from '../../protocol/body/message-request-mode.ts'
import { addressRanges, securitySettings } from '../../security/security-settings.ts'
import { DELAY_LEVELS_DEFAULT, DelayLevels } from '../../store/consume-queue/delay-levels.ts'
import { type BuiltInProtocol, protocols } from '../protocols.ts'
import { protocolChoice } from './protocol-choice.ts'
import { tierSettings } from './tier-settings.ts'

const MIB = 1024 * 1024
const GIB = 1024 * MIB
const INT32_MAX = 2_147_483_647

/** The least memory in which a broker can handle its largest requests. */
export const MEMORY_BYTES_MIN: number = 256 * MIB

const PORT_RANGE = { min: 0, max: 65_535 }
const PERCENT_RANGE = { min: 1, max: 100, unit: '%' }
const name = {
  pattern: /^[%|a-zA-Z0-9_.-]{1,127}$/,
  expected: '1 to 127 characters of a-z A-Z 0-9 % | _ . -',
}
const OPTIONAL_NAME_RULE = { ...BROKER_NAME_RULE, pattern: /^[%|@a-zA-Z0-9_.-]{0,127}$/ }
const MEMBER_NAME_RULE = { pattern: /^([a-zA-Z]\d{1,5})?$/, expected: 'a letter and a number, such as n0' }
const MEMBER_LIST_RULE = {
  pattern: /^(\s*[a-zA-Z]\d{1,5}\s*(;|$))*\s*$/,
  expected: 'names such as n0, joined by ";"',
}
const PEER_LIST_RULE = {
  pattern: /^(\s*[a-zA-Z]\d{1,5}-[^\s;,/]+:\d{1,5}\s*(;|$))*\s*$/,
  expected: 'entries such as n0-host:40911, joined by ";"',
}
const ADDRESS_RULE = {
  pattern: new RegExp(`^(${HOST})?$`, 'i'),
  expected: 'one IP address or host name, without a port',
}
const WEB_HOST_LIST_RULE = {
  pattern: /^(([\w.-]+|\[[\da-fA-F:.]+\])(:\d{1,5})?([,;\s]+|$))*$/,
  expected: 'hosts such as mq.example.com or mq.example.com:8443, joined by commas',
}
const HOST_LIST_RULE = {
  pattern: /^(([\w.-]+|[\da-fA-F.]*(:[\da-fA-F.]*){2,})([,;\s]+|$))*$/,
  expected: 'names or addresses without ports, joined by commas',
}

const PORT_PATTERN = '([1-9]\\d{0,3}|[1-5]\\d{4}|6[0-4]\\d{3}|65[0-4]\\d\\d|655[0-2]\\d|6553[0-5])'
const PORT_PAIRS_RULE = {
  pattern: new RegExp(`^(${PORT_PATTERN}:${PORT_PATTERN}(,\\s*|$))*$`),
  expected: 'pairs of ports such as 11911:10921, joined by commas',
}

/** The settings for the addresses and ports of all protocols. */
const listenerSettingNames = protocols.flatMap(({ listener }) =>
  [
    listener.addressSetting,
    listener.portSetting,
    listener.modeSetting,
    ...(listener.morePorts ?? []).map(({ setting }) => setting),
  ].filter((each) => each !== undefined),
)

/**
 * Every setting of TernMQ. A setting that RocketMQ has too keeps its name, so broker.conf files
 * work unchanged. Names that only TernMQ has end with their unit. Order of precedence: flag,
 * environment, change at run time, file given with `-c`, the default here.
 */
export const settings = {
  // These settings give the broker's identity and addresses.
  brokerClusterName: text('DefaultCluster', 'name of the cluster', name),
  brokerName: text(
    'broker-a',
    'name of the broker, kept by its store. In a new store, ternmq broker uses the host name',
    BROKER_NAME_RULE,
  ),
  brokerRole: word(
    'ASYNC_MASTER',
    ['ASYNC_MASTER', 'SYNC_MASTER', 'SLAVE'],
    'SLAVE: copies the messages of the master with the same brokerName. SYNC_MASTER: sends wait until inSyncReplicas brokers have the message',
  ),
  brokerId: brokerIdSetting(
    'id of a slave among the brokers of the same name, from 1. Masters have 0, whatever is set',
  ),
  bindAddress: text(
    '127.0.0.1',
    'address to listen on. Addresses other than loopback require authentication or --insecure-open',
    ADDRESS_RULE,
  ),
  ...bindAddressSettings(protocols),
  protocols: protocolChoice(protocols),
  ...protocolSettings((name) => listenerSettingNames.includes(name)),
  brokerIP1: text(
    '',
    'address that other brokers use to connect, and clients too unless advertisedAddress is set. Empty: bindAddress',
    ADDRESS_RULE,
  ),
  brokerIP2: text(
    '',
    'address that slaves use to connect to this master. Empty: that of other brokers',
    ADDRESS_RULE,
  ),
  publishedPorts: text(
    '',
    'ports that clients get for the further brokers of this machine, as published:own like in Docker. Others keep their distance from the advertised ports',
    PORT_PAIRS_RULE,
  ),
  namesrvPort: integer(9876, PORT_RANGE, 'port of the NameServer. 0: any free port'),
  namesrvDirectPort: integer(
    0,
    PORT_RANGE,
    'second port of the NameServer, for clients in the network of the brokers. They get brokerIP1 and listenPort instead of advertisedAddress. 0: none',
  ),
  httpPort: integer(
    8082,
    PORT_RANGE,
    'port of the dashboard, its API, /healthz, /readyz and /metrics. 0: any free port',
  ),
  namesrvAddr: addresses('NameServers to register the broker with', Number.POSITIVE_INFINITY),
  kvConfigPath: path(
    '',
    'file with the keys and values of the NameServer. Empty: namesrv/kvConfig.json in the store',
  ),
  haListenPort: integer(0, PORT_RANGE, 'port of a master for its slaves. 0: listenPort + 1'),
  haMasterAddress: addresses(
    "host:port of the master's haListenPort. Empty: the one that the NameServer names. If the master is not registered there, its listenPort must be one lower",
    1,
  ),
  haSecret: secret(
    'secret with which the brokers of a cluster authenticate each other for replication. Not needed on one machine without authentication, ' +
      'or with TLS if both sides verify certificates: then everyone with a certificate can copy all messages',
  ),
  haRocketmqPeers: text(
    '',
    'hosts of RocketMQ brokers that may replicate from or to this one, by name or address, joined by commas. They cannot authenticate',
    HOST_LIST_RULE,
  ),
  inSyncReplicas: integer(
    1,
    { min: 1, max: 100 },
    'number of brokers that must have a message before a SYNC_MASTER confirms it, including itself',
  ),
  slaveTimeout: integer(
    2500,
    { min: 1, max: 600_000, unit: 'ms' },
    'longest time that a send waits for slaves. Clients wait 3 s for the response by default',
  ),
  strictReplication: flag(
    false,
    'masters and slaves stop rather than continue with fewer copies: consumers get only what inSyncReplicas brokers have, ' +
      'a promoted slave waits for as many, and a slave with a full disk keeps what its master has',
  ),
  waitForAbsentReplicas: dynamic(
    flag(
      true,
      'consumers wait for a damaged message while a replica that may have it is down. With false, they skip it unless a connected replica has it',
    ),
  ),
  haTransferBatchSize: integer(
    32 * 1024,
    { min: 1, max: 4 * MIB, unit: 'bytes' },
    'largest part of the commit log that a master sends to a RocketMQ broker at once',
  ),
  slaveReadEnable: dynamic(
    flag(false, 'let consumers read from a slave if the master is down or they are far behind'),
  ),
  registerNameServerPeriod: integer(
    30_000,
    { min: 10_000, max: 60_000, unit: 'ms' },
    'interval of the registration with NameServers',
  ),
  // These settings configure Raft groups.
  enableDLegerCommitLog: flag(
    false,
    'run as a member of a Raft group, which elects its master. brokerRole, brokerId and flushDiskType are then ignored',
  ),
  dLegerGroup: text('', 'name of the Raft group. Empty: brokerName', OPTIONAL_NAME_RULE),
  dLegerPeers: text(
    '',
    'members of the group with their ports for each other, this one included: n0-host:40911;n1-host:40912;n2-host:40913',
    PEER_LIST_RULE,
  ),
  dLegerSelfId: text(
    '',
    'name of this member in dLegerPeers. Empty: the one at brokerIP1, or else at an address or the host name of this machine',
    MEMBER_NAME_RULE,
  ),
  preferredLeaderId: dynamic(
    text('', 'member that is the leader whenever it can be, or several joined by ";"', MEMBER_LIST_RULE),
  ),
  raftAckFrom: word(
    'DISK',
    ['DISK', 'PAGE_CACHE'],
    'where a majority must have a message before its send is confirmed. With PAGE_CACHE, a power loss of a majority can lose confirmed messages',
  ),
  raftCopyBytesPerSecond: integer(
    0,
    { min: 0, max: 1024 * GIB, unit: 'bytes' },
    'rate at which a member that is new or far behind copies old messages, unless the majority needs it. 0: no limit',
  ),
  raftElectionTimeoutMs: integer(
    800,
    { min: 500, max: 30_000, unit: 'ms' },
    'shortest silence of the Raft leader after which a member begins an election. The other timeouts between members grow with it',
  ),
  raftLingerMs: integer(
    31_000,
    { min: 0, max: 600_000, unit: 'ms' },
    'longest time for which a stopping member that was the leader passes requests on. Official clients read their routes every 30 s',
  ),
  // These settings configure the catalogue.
  catalogueGroup: text(
    '',
    'broker name of the group that founds the catalogue of a new cluster. Other new stores wait for it',
  ),
  takesTopics: flag(true, 'whether new topics of a cluster with a catalogue get queues on this group'),
  machineName: text('', 'name of this machine in the catalogue. Empty: the host that clients get'),
  machineZone: text('', 'rack or availability zone of this machine'),
  startWithoutCatalogue: flag(
    false,
    'whether a starting broker serves clients although it cannot catch up with the catalogue. It can then accept revoked credentials',
  ),
  // These settings configure the store.
  storePathRootDir: path('./data', 'folder of the store'),
  storePathCommitLog: path(
    '',
    'folder of the commit log, or several joined by commas. Empty: commitlog in storePathRootDir',
  ),
  readOnlyCommitLogStorePaths: path(
    '',
    'folders with older files of the commit log, joined by commas. No new files are created there',
  ),
  mappedFileSizeCommitLog: integer(
    GIB,
    { min: 65_536, max: INT32_MAX, unit: 'bytes' },
    'size of a commit log file',
  ),
  mappedFileSizeConsumeQueue: integer(
    6_000_000,
    { min: 20, max: 600_000_000, unit: 'bytes' },
    'size of a consume queue file. Each message takes 20 bytes',
  ),
  flushDiskType: word(
    'ASYNC_FLUSH',
    ['ASYNC_FLUSH', 'SYNC_FLUSH'],
    'when a send is confirmed. SYNC_FLUSH: after the message is synced to disk. ASYNC_FLUSH: before that',
  ),
  flushIntervalCommitLog: integer(
    500,
    { min: 1, max: 600_000, unit: 'ms' },
    'interval of flushes to disk with ASYNC_FLUSH',
  ),
  syncFlushTimeout: integer(
    5000,
    { min: 1, max: 600_000, unit: 'ms' },
    'longest time that a send waits for the disk with SYNC_FLUSH',
  ),
  enabledAppendPropCRC: flag(false, 'store each message with a CRC over all of it, in one more property'),
  scrubBytesPerSecond: integer(
    8 * MIB,
    { min: 0, max: 16 * GIB, unit: 'bytes' },
    'data that the scrubber reads per second to find damage in the store. 0 turns it off',
  ),
  scrubIntervalHours: integer(
    168,
    { min: 0, max: 576, unit: 'h' },
    'pause between two passes of the scrubber',
  ),
  acceptHole: flag(
    false,
    'start although segments, or files in the middle of the commit log, are missing. Their messages are lost',
  ),
  acceptLostLog: flag(
    false,
    'start although the commit log, files of it, or the topics and offsets that belong to it are missing. What is missing is lost',
  ),
  acceptFewerShards: flag(
    false,
    'start although shards with messages, or the store of a single broker, are left out',
  ),
  acceptOddPaths: flag(
    false,
    'accept quotes, commas, variables and comments in names of files and folders, and use the names unchanged',
  ),
  messageIndexEnable: flag(true, 'index messages by key, so that they can be found by it'),
  maxHashSlotNum: integer(5_000_000, { min: 1, max: 100_000_000 }, 'hash slots of a key index file'),
  maxIndexNum: integer(20_000_000, { min: 2, max: 400_000_000 }, 'entries of a key index file'),
  maxMessageSize: dynamic(integer(4 * MIB, { min: 1, max: 15 * MIB, unit: 'bytes' }, 'largest message body')),
  tailMemoryBytes: integer(
    16 * MIB,
    { min: 2 * MIB, max: 16 * GIB, unit: 'bytes' },
    'memory for the newest part of the commit log',
  ),
  cacheMemoryBytes: integer(
    16 * MIB,
    { min: MIB, max: 16 * GIB, unit: 'bytes' },
    'memory for older parts of the store',
  ),
  openFilesMax: integer(512, { min: 16, max: 100_000 }, 'maximum number of open files of the store'),
  // These settings control message retention.
  fileReservedTime: dynamic(
    integer(72, { min: 0, max: 1_000_000, unit: 'h' }, 'time for which messages are kept'),
  ),
  deleteWhen: dynamic(
    text('04', 'hours of the day at which expired files are deleted, joined by ;', {
      pattern: /^([01]?\d|2[0-3])(;([01]?\d|2[0-3]))*$/,
      expected: 'hours from 00 to 23, joined by ";"',
    }),
  ),
  diskMaxUsedSpaceRatio: dynamic(
    integer(75, PERCENT_RANGE, 'disk usage above which expired files are deleted at any hour'),
  ),
  diskSpaceCleanForciblyRatio: dynamic(
    integer(
      85,
      PERCENT_RANGE,
      'disk usage above which all dead space is freed. With cleanFileForciblyEnable, the oldest messages are deleted too',
    ),
  ),
  diskSpaceWarningLevelRatio: dynamic(
    integer(90, PERCENT_RANGE, 'disk usage above which new messages are refused'),
  ),
  cleanFileForciblyEnable: dynamic(
    autoFlag(
      'delete messages before they expire if the disk is nearly full. auto: only below feature level 12',
    ),
  ),
  freeDeletedTopics: dynamic(
    flag(
      true,
      'free the space of deleted topics early, which can create segments. RocketMQ cannot open a store with segments',
    ),
  ),
  ...tierSettings,
  // These settings apply to topics and consumer groups.
  autoCreateTopicEnable: flag(
    true,
    'create a topic when a client sends to it. Off on a broker that other machines can reach (bindAddress), unless it is set',
  ),
  autoCreateSubscriptionGroup: dynamic(flag(true, 'create a group when a client consumes with it')),
  enableCreateSysGroup: dynamic(
    flag(true, 'create groups named CID_RMQ_SYS_... even if autoCreateSubscriptionGroup is off'),
  ),
  enableMixedMessageType: dynamic(
    flag(true, 'allow topics with message.type=MIXED. RocketMQ has false as its default'),
  ),
  autoCreatedTopicsMax: integer(
    10_000,
    { min: 0, max: 1_000_000 },
    'maximum number of topics that are created by sending, counted from the start of the broker. Deleted ones do not count',
  ),
  autoCreatedGroupsMax: integer(
    10_000,
    { min: 0, max: 1_000_000 },
    'maximum number of groups that are created by consuming, counted from the start of the broker. Deleted ones do not count, and those of a protocol with group expiry only if this is set',
  ),
  defaultTopicQueueNums: integer(
    8,
    { min: 1, max: 65_536 },
    'maximum number of queues of a topic that is created by sending',
  ),
  brokerPermission: dynamic(
    integer(6, { min: 0, max: 7 }, 'permissions of clients. 4: read, 2: write, 6: both'),
  ),
  clusterTopicEnable: flag(true, 'allow clients to use the topic that is named like the cluster'),
  brokerTopicEnable: flag(true, 'allow clients to use the topic that is named like the broker'),
  traceTopicEnable: flag(false, 'create the trace topic at the start'),
  msgTraceTopicName: text('RMQ_SYS_TRACE_TOPIC', 'name of the trace topic', name),
  traceOn: flag(true, 'report to clients that tracing is on'),
  regionId: text('DefaultRegion', 'name of the region, added to each message', name),
  // These settings control message delivery.
  longPollingEnable: dynamic(
    flag(
      true,
      'hold a pull until messages arrive, for up to the time that the client requests. Off: for up to shortPollingTimeMills',
    ),
  ),
  shortPollingTimeMills: dynamic(
    integer(
      1000,
      { min: 1, max: 60_000, unit: 'ms' },
      'longest time that a pull is held if longPollingEnable is off',
    ),
  ),
  checkLateConsumers: dynamic(
    flag(
      true,
      'move consumers back that may have read lost messages, also more than five minutes after a restore or promotion',
    ),
  ),
  litePullMessageEnable: dynamic(flag(true, 'allow lite pull consumers')),
  enablePropertyFilter: dynamic(flag(false, 'allow consumers to filter with SQL92 expressions')),
  filterSupportRetry: dynamic(flag(false, 'apply SQL92 filters to retry topics too')),
  maxTransferCountOnMessageInMemory: dynamic(
    integer(
      32,
      { min: 1, max: 65_536 },
      'maximum number of messages per pull from the recent part of the commit log',
    ),
  ),
  maxTransferBytesOnMessageInMemory: dynamic(
    integer(
      256 * 1024,
      { min: 1, max: 16 * MIB, unit: 'bytes' },
      'maximum size of a pull from the recent part of the commit log',
    ),
  ),
  maxTransferCountOnMessageInDisk: dynamic(
    integer(
      8,
      { min: 1, max: 65_536 },
      'maximum number of messages per pull from older parts of the commit log',
    ),
  ),
  maxTransferBytesOnMessageInDisk: dynamic(
    integer(
      64 * 1024,
      { min: 1, max: 16 * MIB, unit: 'bytes' },
      'maximum size of a pull from older parts of the commit log',
    ),
  ),
  accessMessageInMemoryMaxRatio: dynamic(
    integer(
      40,
      PERCENT_RANGE,
      'size of the recent part of the commit log, as a share of the memory of the machine',
    ),
  ),
  useServerSideResetOffset: flag(
    true,
    'reset offsets in the broker. Off: the clients of the group reset them',
  ),
  dedupWindowMs: integer(
    0,
    { min: 0, max: 86_400_000, unit: 'ms' },
    'time for which a second message with the same TERN_DEDUP_KEY in a topic is not stored. 0: no deduplication',
  ),
  dedupKeysMax: integer(
    500_000,
    { min: 1000, max: 50_000_000 },
    'maximum number of deduplication keys in memory, about 100 bytes each. The oldest keys are removed first',
  ),
  storeReplyMessageEnable: dynamic(flag(true, 'store the replies of request-reply too')),
  // These settings apply to pop consumption.
  popFromRetryProbability: dynamic(
    integer(20, { min: 0, max: 100, unit: '%' }, 'share of pops that read the retry topic first'),
  ),
  popFromRetryProbabilityForPriority: dynamic(
    integer(0, { min: 0, max: 100, unit: '%' }, 'the same for pops that follow the priority of messages'),
  ),
  priorityOrderAsc: dynamic(
    flag(true, 'pop messages with a higher number as their priority first. Off: 0 is the highest priority'),
  ),
  enableRetryTopicV2: dynamic(flag(false, 'name retry topics of pop consumers %RETRY%group+topic')),
  retrieveMessageFromPopRetryTopicV1: dynamic(
    flag(true, 'with enableRetryTopicV2, also read retry topics named %RETRY%group_topic'),
  ),
  popResponseReturnActualRetryTopic: dynamic(
    flag(false, 'return popped messages with the name of the retry topic that they come from'),
  ),
  initPopOffsetByCheckMsgInMem: dynamic(
    flag(true, 'let a new pop group that starts at the end read a young topic from its beginning'),
  ),
  enablePopMessageThreshold: dynamic(flag(false, 'apply popInflightMessageThreshold')),
  popInflightMessageThreshold: dynamic(
    integer(
      10_000,
      { min: 1, max: 100_000_000 },
      'maximum number of unacknowledged messages that a pop group may have per queue',
    ),
  ),
  popPollingSize: dynamic(
    integer(1024, { min: 1, max: 1_000_000 }, 'maximum number of waiting pops per group and queue'),
  ),
  maxPopPollingSize: dynamic(
    integer(100_000, { min: 1, max: 10_000_000 }, 'maximum number of waiting pops in total'),
  ),
  serverLoadBalancerEnable: dynamic(
    flag(true, 'assign queues to clients that query their assignment. Off: they get all queues'),
  ),
  defaultMessageRequestMode: word(
    'PULL',
    messageRequestModes,
    'how clients that query their assignment consume, unless it is set for the group',
  ),
  defaultPopShareQueueNum: integer(
    -1,
    { min: -1, max: 1_000_000 },
    'consumers that share a queue in POP mode. Less than 1: all',
  ),
  messageDelayLevel: delayLevelsSetting('delays of the delay levels, from level 1'),
  timerMaxDelaySec: dynamic(
    integer(
      3 * 24 * 3600,
      { min: 1, max: 100 * 366 * 24 * 3600, unit: 's' },
      'longest delay of a timer message',
    ),
  ),
  timerRollWindowSlot: dynamic(
    integer(
      2 * 24 * 3600,
      { min: 1, max: 3650 * 24 * 3600, unit: 's' },
      'time after which a waiting timer message is stored again, at most two thirds of fileReservedTime. Less than 2400 counts as 2400',
    ),
  ),
  recallMessageEnable: dynamic(flag(false, 'allow clients to recall timer messages')),
  // These settings apply to lite topics.
  enableLmq: flag(false, 'also put messages into the light message queues that INNER_MULTI_DISPATCH names'),
  maxLiteSubscriptionCount: dynamic(
    integer(
      100_000,
      { min: 0, max: 10_000_000 },
      'maximum number of subscriptions to lite topics, of all clients together',
    ),
  ),
  // These settings apply to transactions.
  rejectTransactionMessage: dynamic(flag(false, 'refuse transactional messages')),
  transactionTimeOut: dynamic(
    integer(
      6000,
      { min: 1, max: 86_400_000, unit: 'ms' },
      'time after which the broker first checks the state of a transaction with its producer',
    ),
  ),
  transactionCheckInterval: dynamic(
    integer(30_000, { min: 100, max: 86_400_000, unit: 'ms' }, 'interval of transaction checks'),
  ),
  transactionCheckMax: dynamic(
    integer(15, { min: 1, max: 10_000 }, 'checks after which a transactional message is parked'),
  ),
  ...protocolSettings((name) => !listenerSettingNames.includes(name)),
  // These settings control authentication and authorization.
  ...securitySettings,
  // These settings configure the dashboard.
  dashboardMode: word(
    'enabled',
    ['disabled', 'readOnly', 'enabled'],
    'whether httpPort serves the dashboard and its API. readOnly: they refuse the changes of all users',
  ),
  dashboardHosts: text(
    '',
    'hosts by which browsers and scripts reach the dashboard, besides loopback, bindAddress, brokerIP1 and the host of advertisedAddress. Others are refused',
    WEB_HOST_LIST_RULE,
  ),
  dashboardTlsProxies: addressRanges(
    'proxies that provide TLS for the dashboard. Logins through them are allowed, and their X-Forwarded-For is used. Empty: none',
  ),
  dashboardIdleMinutes: integer(
    30,
    { min: 1, max: 1440 },
    'minutes without activity after which a user of the dashboard is logged out',
  ),
  schemasFile: text(
    '',
    'YAML file that names a schema registry and schema files, with which the dashboard shows Avro and Protobuf as fields. Empty: none',
  ),
  // These settings limit resource use.
  quotas: dynamic(
    ruleListSetting(
      parseQuotaRules,
      'rules such as send topic:orders 100/s 1MiB/s, joined by ;',
      'limits of messages and bytes per second for clients, groups and topics',
    ),
  ),
  coldDataFlowControlEnable: dynamic(
    flag(false, 'limit pulls of old messages, which are probably read from the disk'),
  ),
  accessMessageInMemoryHotRatio: dynamic(
    integer(
      26,
      { ...PERCENT_RANGE, min: 0 },
      'size of the end of the commit log whose messages are not old, as a share of the memory of the machine',
    ),
  ),
  cgColdReadThreshold: dynamic(
    integer(
      3 * MIB,
      { min: 0, max: Number.MAX_SAFE_INTEGER, unit: 'bytes' },
      'old messages that a group may pull in 5 s',
    ),
  ),
  globalColdReadThreshold: dynamic(
    integer(
      100 * MIB,
      { min: 0, max: Number.MAX_SAFE_INTEGER, unit: 'bytes' },
      'old messages that all groups together may pull in 5 s',
    ),
  ),
  coldReadThresholds: dynamic(
    ruleListSetting(parseColdLimits, 'group:bytes, joined by ;', 'cgColdReadThreshold of single groups'),
  ),
  dataReadAheadEnable: dynamic(
    flag(true, 'read the next part of the commit log before a consumer of old messages needs it'),
  ),
  connectionsMax: integer(
    65_536,
    { min: 1, max: 1_000_000 },
    'maximum number of connections of broker and NameServer. Lower if the process may open fewer files',
  ),
  connectionsPerAddressMax: integer(
    65_536,
    { min: 1, max: 1_000_000 },
    'maximum number of connections per client address',
  ),
  connectionsPerSecondMax: integer(
    10_000,
    { min: 1, max: 1_000_000 },
    'maximum number of new connections per second. After a quiet time, twice as many are accepted at once',
  ),
  memoryBytesMax: zeroOrAtLeast(
    MEMORY_BYTES_MIN,
    'memory of the process, or of all processes of --shards and --replicas together. 0: that of the container or machine',
  ),
  connectionMemoryBytes: integer(
    128 * MIB,
    { min: 64 * MIB, max: 64 * GIB, unit: 'bytes' },
    'memory of all connections together for unfinished requests and unread responses. They get at most an eighth of memoryBytesMax, or 48 MiB',
  ),
  ...alertSettings,
  ...trendSettings,
  ...metricsSettings,
  // These settings are for operating the server, such as logging.
  logLevel: word('info', ['debug', 'info', 'warn', 'error', 'silent'], 'lowest level that is logged'),
  auditLogBytesMax: integer(
    48 * MIB,
    { min: MIB, max: GIB, unit: 'bytes' },
    'size of the audit log of a broker or NameServer. The oldest entries are deleted',
  ),
  logFormat: word(
    'auto',
    ['auto', 'json', 'text'],
    'format of log lines. auto: text on a terminal, JSON elsewhere',
  ),
}

/** Merges the `settings` types of a union of protocols into one type. */
type SettingsOf<Each> = (
  Each extends { readonly settings: infer Table }
    ? (table: Table) => void
    : never
) extends (table: infer All) => void
  ? All
  : never

type Settings = typeof settings & SettingsOf<BuiltInProtocol>

export type SettingName = keyof Settings

/** A value for every setting. */
export type Config = { readonly [Name in SettingName]: Settings[Name]['fallback'] }

export const settingNames = namesOf(settings)

/** Settings that most operators need: `--help` shows these, `--help-all` all. */
export const mainSettings: ReadonlySet<SettingName> = new Set([
  'brokerClusterName',
  'brokerName',
  'bindAddress',
  'protocols',
  ...listenerSettingNames.filter((each) => isSettingName(each)),
  'brokerIP1',
  'namesrvPort',
  'httpPort',
  'storePathRootDir',
  'flushDiskType',
  'maxMessageSize',
  'fileReservedTime',
  'diskMaxUsedSpaceRatio',
  'autoCreateTopicEnable',
  'defaultTopicQueueNums',
  'authenticationEnabled',
  'authorizationEnabled',
  'tlsServerCertPath',
  'tlsServerKeyPath',
  'logLevel',
  'logFormat',
])

/** Section headings for help and docs, keyed by the first setting of each section. */
export const settingHeadings: Readonly<Partial<Record<SettingName, string>>> = {
  brokerClusterName: 'Identity and addresses',
  enableDLegerCommitLog: 'Raft groups',
  catalogueGroup: 'Catalogue',
  storePathRootDir: 'Store',
  fileReservedTime: 'Retention',
  tieredStoreUrl: 'Tiered storage',
  autoCreateTopicEnable: 'Topics and groups',
  longPollingEnable: 'Delivery',
  rejectTransactionMessage: 'Transactions',
  ...Object.fromEntries(
    protocols.flatMap((protocol) => {
      const first = Object.keys(protocol.settings).find((each) => !listenerSettingNames.includes(each))
      return first === undefined ? [] : [[first, protocol.clients]]
    }),
  ),
  authenticationEnabled: 'Authentication and authorization',
  tlsServerMode: 'TLS',
  dashboardMode: 'Dashboard',
  quotas: 'Limits',
  alertWebhookUrl: 'Alerts',
  historyBytesMax: 'History',
  metricsExporterType: 'Metrics',
  logLevel: 'Operation',
}

/** The security settings: if one is missing, the broker is less protected. */
export const securitySettingNames: readonly SettingName[] = [
  ...settingNames.slice(settingNames.indexOf('authenticationEnabled'), settingNames.indexOf('quotas')),
  'haSecret',
]

/**
 * Returns the settings of a server with these protocols.
 * @throws MqError internal if two settings have one name
 */
export function settingsWith(list: readonly Protocol[]): SettingTable {
  const table: Record<string, SettingTable[string]> = { ...settings, ...bindAddressSettings(list) }
  for (const protocol of list)
    for (const [each, setting] of Object.entries(protocol.settings)) {
      table[each] ??= setting
      if (table[each] !== setting)
        throw new MqError('internal', `setting ${each} of protocol ${protocol.name} exists already`)
    }
  return table
}

export function namesOf(table: SettingTable = settings): SettingName[] {
  return Object.keys(table) as SettingName[]
}

export function isSettingName(name: string, table: SettingTable = settings): name is SettingName {
  return Object.hasOwn(table, name)
}

/** Returns a setting's definition by name, with an unknown value type. */
export function settingOf(name: SettingName, table: SettingTable = settings): Setting<unknown> {
  return table[name] as Setting<unknown>
}

function bindAddressSettings(list: readonly Protocol[]): object {
  const own = list.filter((protocol) => !hasMainPort(protocol))
  const about = ({ clients }: Protocol): string => `address of the ports for ${clients}. Empty: bindAddress`
  return Object.fromEntries(own.map((each) => [bindSettingOf(each), text('', about(each), ADDRESS_RULE)]))
}

function protocolSettings(isWanted: (name: string) => boolean): object {
  const all = protocols.flatMap((protocol: Protocol) => Object.entries(protocol.settings))
  return Object.fromEntries(all.filter(([each]) => isWanted(each)))
}

/** Defines a byte size that is 0 or at least `min`. A small value is a mistake, such as MiB without the unit. */
function zeroOrAtLeast(min: number, about: string): Setting<number> {
  const setting = integer(0, { min, max: 1024 * GIB, unit: 'bytes' }, about)
  const parse = (name: string, given: string): number => (given === '0' ? 0 : setting.parse(name, given))
  return { ...setting, bounds: `0, or ${setting.bounds}`, parse }
}

/** Defines `brokerId`. RocketMQ's -1, used when the group elects its master as with DLedger, is read as 0. */
function brokerIdSetting(about: string): Setting<number> {
  const setting = integer(0, { min: 0, max: 1_000_000 }, about)
  return {
    ...setting,
    parse: (settingName, given) => (given === '-1' ? 0 : setting.parse(settingName, given)),
  }
}

function delayLevelsSetting(about: string): Setting<string> {
  const setting = text(DELAY_LEVELS_DEFAULT, about)
  const parse = (settingName: string, given: string): string => {
    new DelayLevels(setting.parse(settingName, given))
    return given
  }
  return { ...setting, bounds: 'delays such as 1s 5m 2h, separated by spaces', parse }
}

function ruleListSetting(check: (given: string) => unknown, bounds: string, about: string): Setting<string> {
  const setting = text('', about)
  const parse = (settingName: string, given: string): string => {
    check(setting.parse(settingName, given))
    return given
  }
  return { ...setting, bounds, parse }
}
