import type { Verb } from './verb.ts'

/** Nouns of the command line with their descriptions. */
export const nouns: Readonly<Record<string, string>> = {
  topic: 'create, change, list and delete topics',
  group: 'create, change and delete consumer groups, and show their lag',
  message: 'send, find, browse and export messages',
  offset: 'show, reset and copy the committed offsets of groups',
  client: 'list connected producers and consumers, and close connections',
  broker: 'manage running brokers: list, settings, statistics',
  cluster: 'list clusters and their problems, and measure, watch and upgrade them',
  namesrv: 'manage running NameServers: settings, keys, write permissions',
  delay: 'list and count delayed messages that are not due yet',
  transaction: 'list pending and parked transactions, and check them again',
  dlq: 'list the dead letters of groups and send them again',
  queue: 'list, browse, create, purge and delete AMQP queues',
  exchange: 'list, create and delete AMQP exchanges, and send to them',
  binding: 'list, create and delete the bindings of exchanges',
  vhost: 'list, create and delete virtual hosts',
  definitions: "import and export RabbitMQ's definitions",
  session: 'list, disconnect and delete the sessions of MQTT clients',
  retained: 'show and delete retained MQTT messages',
  mqtt: 'count, tail and send MQTT messages',
  store: 'check, repair and restore stores',
  acl: 'manage users and permissions (ACL 2.0)',
  device: 'manage the users and permissions of MQTT devices',
  tls: 'create a certificate for a trial',
  trace: 'show message traces of clients',
  check: 'check a cluster from a monitoring system (Nagios plugins)',
  'cold-read': 'limit pulls of old messages',
  lite: 'show lite topics',
  controller: 'manage controllers, which choose masters',
  container: 'manage broker containers',
  rocksdb: 'maintain data in RocksDB',
}

/** Verbs without a noun with their descriptions. A test compares them with the verbs. */
export const shortcuts: Readonly<Record<string, string>> = {
  audit: 'check numbered messages for loss',
  doctor: 'check a cluster, and show problems and what to do about them',
  tail: 'print messages of a topic as they arrive, without a group',
  top: 'show rates of brokers and their busiest topics until q or Ctrl+C',
  export: 'write the topics, groups, users and permissions of a broker as YAML, without secrets',
  diff: 'show what applying a file would change',
  apply: 'change the topics, groups, users and permissions of brokers to those of a file',
  import: 'copy the setup, users and messages of a running RocketMQ, RabbitMQ or TernMQ cluster',
  bench: 'measure latencies at a constant rate, or with --capacity how many brokers a load needs',
}

/** A file with verbs, and the words that call them. */
interface VerbFile {
  readonly words: readonly string[]
  readonly load: () => Promise<readonly Verb[]>
}

const files: readonly VerbFile[] = [
  {
    words: ['topic'],
    load: async () => (await import('./verbs/topic-verbs.ts')).topicVerbs,
  },
  {
    words: ['topic'],
    load: async () => (await import('../modules/rocketmq/admin/commands/static-topic-verbs.ts')).staticTopicVerbs,
  },
  {
    words: ['topic'],
    load: async () => (await import('./verbs/purge-verb.ts')).purgeVerbs,
  },
  {
    words: ['group'],
    load: async () => (await import('./verbs/group-verbs.ts')).groupVerbs,
  },
  {
    words: ['group'],
    load: async () => (await import('./verbs/group-state-verbs.ts')).groupStateVerbs,
  },
  {
    words: ['message'],
    load: async () => (await import('./verbs/message-verbs.ts')).messageVerbs,
  },
  {
    words: ['message'],
    load: async () => (await import('./verbs/browse-verbs.ts')).browseVerbs,
  },
  {
    words: ['message'],
    load: async () => (await import('./verbs/one-message-verbs.ts')).oneMessageVerbs,
  },
  {
    words: ['audit'],
    load: async () => (await import('./verbs/audit-verbs.ts')).auditVerbs,
  },
  {
    words: ['offset'],
    load: async () => (await import('./verbs/offset-verbs.ts')).offsetVerbs,
  },
  {
    words: ['broker'],
    load: async () => (await import('./verbs/broker-verbs.ts')).brokerVerbs,
  },
  {
    words: ['broker'],
    load: async () => (await import('./verbs/replication-verb.ts')).replicationVerbs,
  },
  {
    words: ['broker'],
    load: async () => (await import('./verbs/role-verbs.ts')).roleVerbs,
  },
  {
    words: ['broker'],
    load: async () => (await import('./verbs/member-verbs.ts')).memberVerbs,
  },
  {
    words: ['broker'],
    load: async () => (await import('./verbs/history-verbs.ts')).historyVerbs,
  },
  {
    words: ['broker'],
    load: async () => (await import('./verbs/alert-verbs.ts')).alertVerbs,
  },
  {
    words: ['broker', 'topic', 'group', 'queue'],
    load: async () => (await import('./verbs/trend-verbs.ts')).trendVerbs,
  },
  {
    words: ['cluster'],
    load: async () => (await import('./verbs/cluster-verbs.ts')).clusterVerbs,
  },
  {
    words: ['cluster'],
    load: async () => (await import('./verbs/upgrade-verb.ts')).upgradeVerbs,
  },
  {
    words: ['cluster'],
    load: async () => (await import('./verbs/resolve-verb.ts')).resolveVerbs,
  },
  {
    words: ['cluster'],
    load: async () => (await import('./verbs/keeper-verbs.ts')).keeperVerbs,
  },
  {
    words: ['cluster'],
    load: async () => (await import('./verbs/scaling-verbs.ts')).scalingVerbs,
  },
  {
    words: ['cluster'],
    load: async () => (await import('./verbs/drain-verbs.ts')).drainVerbs,
  },
  {
    words: ['cluster'],
    load: async () => (await import('./verbs/operation-verbs.ts')).operationVerbs,
  },
  {
    words: ['cluster'],
    load: async () => (await import('./verbs/topology-verbs.ts')).topologyVerbs,
  },
  {
    words: ['topic', 'group', 'client', 'broker', 'cluster'],
    load: async () => (await import('./verbs/report-verbs.ts')).reportVerbs,
  },
  {
    words: ['client'],
    load: async () => (await import('./verbs/close-verb.ts')).closeVerbs,
  },
  {
    words: ['namesrv'],
    load: async () => (await import('./verbs/namesrv-verbs.ts')).namesrvVerbs,
  },
  {
    words: ['trace'],
    load: async () => (await import('./verbs/trace-verbs.ts')).traceVerbs,
  },
  {
    words: ['acl'],
    load: async () => (await import('./verbs/acl-verbs.ts')).aclVerbs,
  },
  {
    words: ['device'],
    load: async () => (await import('../modules/mqtt/admin/commands/device-verbs.ts')).deviceVerbs,
  },
  {
    words: ['tls'],
    load: async () => (await import('./verbs/tls-verbs.ts')).tlsVerbs,
  },
  {
    words: ['check'],
    load: async () => (await import('./verbs/check-verbs.ts')).checkVerbs,
  },
  {
    words: ['doctor'],
    load: async () => (await import('./verbs/doctor-verb.ts')).doctorVerbs,
  },
  {
    words: ['dlq'],
    load: async () => (await import('./verbs/dlq-verbs.ts')).dlqVerbs,
  },
  {
    words: ['group'],
    load: async () => (await import('./verbs/rescue-verbs.ts')).rescueVerbs,
  },
  {
    words: ['delay', 'transaction'],
    load: async () => (await import('./verbs/pending-verbs.ts')).pendingVerbs,
  },
  {
    words: ['transaction'],
    load: async () => (await import('./verbs/transaction-verbs.ts')).transactionVerbs,
  },
  {
    words: ['queue'],
    load: async () => (await import('../modules/amqp/admin/commands/queue-verbs.ts')).queueVerbs,
  },
  {
    words: ['exchange'],
    load: async () => (await import('../modules/amqp/admin/commands/exchange-verbs.ts')).exchangeVerbs,
  },
  {
    words: ['binding'],
    load: async () => (await import('../modules/amqp/admin/commands/binding-verbs.ts')).bindingVerbs,
  },
  {
    words: ['vhost'],
    load: async () => (await import('../modules/amqp/admin/commands/vhost-verbs.ts')).vhostVerbs,
  },
  {
    words: ['session'],
    load: async () => (await import('../modules/mqtt/admin/commands/session-verbs.ts')).sessionVerbs,
  },
  {
    words: ['retained'],
    load: async () => (await import('../modules/mqtt/admin/commands/retained-verbs.ts')).retainedVerbs,
  },
  {
    words: ['mqtt'],
    load: async () => (await import('../modules/mqtt/admin/commands/mqtt-verbs.ts')).mqttVerbs,
  },
  {
    words: ['tail', 'top'],
    load: async () => (await import('./verbs/watch-verbs.ts')).watchVerbs,
  },
  {
    words: ['export', 'diff', 'apply'],
    load: async () => (await import('./verbs/cluster-file-verbs.ts')).clusterFileVerbs,
  },
  {
    words: ['import'],
    load: async () => (await import('../modules/rocketmq/admin/commands/import-verb.ts')).importVerbs,
  },
  {
    words: ['definitions'],
    load: async () => (await import('../modules/amqp/admin/commands/definitions-verbs.ts')).definitionsVerbs,
  },
  {
    words: ['bench'],
    load: async () => (await import('./verbs/bench-verb.ts')).benchVerbs,
  },
  {
    words: ['store'],
    load: async () => (await import('./verbs/store-verbs.ts')).storeVerbs,
  },
  {
    words: ['controller'],
    load: async () => (await import('../modules/rocketmq/admin/commands/controller-verbs.ts')).controllerVerbs,
  },
  {
    words: ['cold-read'],
    load: async () => (await import('../modules/rocketmq/admin/commands/cold-read-verbs.ts')).coldReadVerbs,
  },
  {
    words: ['rocksdb'],
    load: async () => (await import('../modules/rocketmq/admin/commands/rocksdb-verbs.ts')).rocksdbVerbs,
  },
  {
    words: ['lite'],
    load: async () => (await import('../modules/rocketmq/admin/commands/lite-verbs.ts')).liteVerbs,
  },
  {
    words: ['container', 'broker', 'topic', 'store', 'rocksdb'],
    load: async () => (await import('../modules/rocketmq/admin/commands/unsupported-verbs.ts')).unsupportedVerbs,
  },
]

/** Global options with a value, which is skipped in the search for the noun. */
const valueOptions: ReadonlySet<string> = new Set(['-n', '--namesrv', '--context'])

/** Returns the noun or shortcut that a command line calls, also after `help`. */
export function calledWord(argv: readonly string[]): string | undefined {
  const words = argv.filter(
    (word, index) => !word.startsWith('-') && !valueOptions.has(argv[index - 1] ?? ''),
  )
  return words[0] === 'help' ? words[1] : words[0]
}

/** Whether a word calls verbs: a noun or a shortcut. */
export function isVerbWord(word: string): boolean {
  return Object.hasOwn(nouns, word) || Object.hasOwn(shortcuts, word)
}

/** Loads only the verbs that a word calls, which keeps the start of commands short. */
export async function verbsOf(word: string | undefined): Promise<readonly Verb[]> {
  if (word === undefined) return []
  const called = files.filter(({ words }) => words.includes(word))
  const loaded = await Promise.all(called.map(({ load }) => load()))
  return loaded.flat().filter(({ noun, name }) => (noun || name) === word)
}
