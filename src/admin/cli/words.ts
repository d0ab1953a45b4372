/** The CLI's command groups (nouns, such as `topic`) with their descriptions. */
export const coreNouns: Readonly<Record<string, string>> = {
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
  store: 'check, repair and restore stores',
  acl: 'manage users and permissions (ACL 2.0)',
  tls: 'create a certificate for a trial',
  trace: 'show message traces of clients',
  check: 'check a cluster from a monitoring system (Nagios plugins)',
}

/** Top-level commands that have no noun, with their descriptions. A test keeps them in sync with the commands. */
export const coreShortcuts: Readonly<Record<string, string>> = {
  audit: 'check numbered messages for loss',
  doctor: 'check a cluster, and show problems and what to do about them',
  tail: 'print the messages of a topic, queue or MQTT filter as they arrive, and consume none',
  status: 'show the overview of all protocols: rates, backlogs, disks and problems',
  top: 'show rates of brokers and their busiest topics and queues until q or Ctrl+C',
  export: 'write topics, groups, users, permissions, virtual hosts and devices as YAML, without secrets',
  diff: 'show what applying a file would change',
  apply: 'change topics, groups, users, permissions, virtual hosts and devices to those of a file',
  bench: 'measure latencies at a constant rate, or with --capacity how many brokers a load needs',
}

/** Global options that take a value. That value is skipped when looking for the command name. */
const valueOptions: ReadonlySet<string> = new Set(['-n', '--namesrv', '--context'])

/** Returns the command group or top-level command that a command line names, skipping a leading `help`. */
export function calledWord(argv: readonly string[]): string | undefined {
  const words = argv.filter(
    (word, index) => !word.startsWith('-') && !valueOptions.has(argv[index - 1] ?? ''),
  )
  return words[0] === 'help' ? words[1] : words[0]
}
