import { flagText, type MqadminEntry } from '#ternmq/admin/cli/mqadmin.ts'
import { RequestCode, type RequestCodeName } from '#ternmq/protocol/frame/request-code.ts'
import { clientsDoc } from './clients-doc.ts'
import { mqadminNeeds } from './mqadmin-needs.ts'

/** Requests and sub-commands that the program supports. */
export interface SupportedRequests {
  /** By name, including the admin calls of the modules. */
  readonly allCodes: Readonly<Record<string, number>>
  readonly brokerCodes: readonly number[]
  readonly namesrvCodes: readonly number[]
  /** Sub-commands of `ternmq mqadmin`. */
  readonly mqadmin: readonly MqadminEntry[]
}

const CONTROLLER = 'no: controllers'
const UNUSED = 'no: RocketMQ 5 does not support it either'
const ACTING = 'no: acting masters'
const PLAIN_ACL = 'broker, if aclEnable is on'
const RAFT = 'broker, in a Raft group'
const JRAFT = 'no: used inside a controller only'

/** Reasons why request codes are not supported. Default: not yet. */
const missingReasons: Readonly<Partial<Record<RequestCodeName, string>>> = {
  TERN_TRANSFER_LEADER: RAFT,
  TERN_REMOVE_MEMBER: RAFT,
  TERN_RECOVER_GROUP: RAFT,
  TERN_STATE_ORIGIN: 'broker, NameServer',
  QUERY_BROKER_OFFSET: UNUSED,
  GET_TOPIC_CONFIG_LIST: UNUSED,
  GET_TOPIC_NAME_LIST: UNUSED,
  TRIGGER_DELETE_FILES: UNUSED,
  GET_CLIENT_CONFIG: UNUSED,
  SUSPEND_CONSUMER: UNUSED,
  RESUME_CONSUMER: UNUSED,
  RESET_CONSUMER_OFFSET_IN_CONSUMER: UNUSED,
  RESET_CONSUMER_OFFSET_IN_BROKER: UNUSED,
  ADJUST_CONSUMER_THREAD_POOL: UNUSED,
  WHO_CONSUME_THE_MESSAGE: UNUSED,
  REGISTER_FILTER_SERVER: UNUSED,
  REGISTER_MESSAGE_FILTER_CLASS: UNUSED,
  UPDATE_AND_CREATE_ACL_CONFIG: PLAIN_ACL,
  DELETE_ACL_CONFIG: PLAIN_ACL,
  GET_BROKER_CLUSTER_ACL_INFO: PLAIN_ACL,
  UPDATE_GLOBAL_WHITE_ADDRS_CONFIG: PLAIN_ACL,
  GET_BROKER_CLUSTER_ACL_CONFIG: PLAIN_ACL,
  CHECK_ROCKSDB_CQ_WRITE_PROGRESS: 'no: RocksDB',
  EXPORT_ROCKSDB_CONFIG_TO_JSON: 'no: RocksDB',
  SWITCH_TIMER_ENGINE: 'no: RocksDB timers',
  ACK_LITE_MESSAGE: UNUSED,
  ADD_BROKER: 'no: broker containers',
  REMOVE_BROKER: 'no: broker containers',
  NOTIFY_MIN_BROKER_ID_CHANGE: ACTING,
  EXCHANGE_BROKER_HA_INFO: ACTING,
  RESET_MASTER_FLUSH_OFFSET: ACTING,
  GET_BROKER_EPOCH_CACHE: CONTROLLER,
  NOTIFY_BROKER_ROLE_CHANGED: CONTROLLER,
  CONTROLLER_ALTER_SYNC_STATE_SET: CONTROLLER,
  CONTROLLER_ELECT_MASTER: CONTROLLER,
  CONTROLLER_REGISTER_BROKER: CONTROLLER,
  CONTROLLER_GET_REPLICA_INFO: CONTROLLER,
  CONTROLLER_GET_METADATA_INFO: CONTROLLER,
  CONTROLLER_GET_SYNC_STATE_DATA: CONTROLLER,
  UPDATE_CONTROLLER_CONFIG: CONTROLLER,
  GET_CONTROLLER_CONFIG: CONTROLLER,
  CLEAN_BROKER_DATA: CONTROLLER,
  CONTROLLER_GET_NEXT_BROKER_ID: CONTROLLER,
  CONTROLLER_APPLY_BROKER_ID: CONTROLLER,
  BROKER_CLOSE_CHANNEL_REQUEST: JRAFT,
  CHECK_NOT_ACTIVE_BROKER_REQUEST: JRAFT,
  GET_BROKER_LIVE_INFO_REQUEST: JRAFT,
  GET_SYNC_STATE_DATA_REQUEST: JRAFT,
  RAFT_BROKER_HEART_BEAT_EVENT_REQUEST: JRAFT,
}

const replicationDoc: readonly string[] = [
  '## Masters and slaves',
  '',
  '[Masters and slaves](../operations/replication.md) of TernMQ and RocketMQ can copy each other. RocketMQ accepts the following, and TernMQ refuses it:',
  '',
  '- `enableControllerMode` and `enableSlaveActingMaster`: the broker does not start.',
  '- A slave whose `mappedFileSizeCommitLog` differs from that of its master: it copies nothing.',
  '- A second master with the same `brokerName`: it starts, and accepts no messages.',
  '',
]

/** Requests that the broker sends to clients. */
const toClients: readonly RequestCodeName[] = [
  'CHECK_TRANSACTION_STATE',
  'NOTIFY_CONSUMER_IDS_CHANGED',
  'NOTIFY_UNSUBSCRIBE_LITE',
  'RESET_CONSUMER_CLIENT_OFFSET',
  'GET_CONSUMER_STATUS_FROM_CLIENT',
  'GET_CONSUMER_RUNNING_INFO',
  'CONSUME_MESSAGE_DIRECTLY',
  'PUSH_REPLY_MESSAGE_TO_CLIENT',
]

/**
 * Returns docs/reference/compatibility.md, made from the request codes that a running broker and NameServer
 * support.
 */
export function compatibilityDoc(supported: SupportedRequests): string {
  const { allCodes } = supported
  const codes = Object.keys(allCodes) as RequestCodeName[]
  const states = new Map(codes.map((name) => [name, stateOf(name, supported)]))
  const ofRocketmq = codes.filter((name) => !name.startsWith('TERN_'))
  const count = ofRocketmq.filter((name) => !/^(no|not yet)\b/.test(states.get(name) ?? '')).length
  return [
    '# Compatibility',
    '',
    'Apache RocketMQ 5.5.0 is the reference. `npm run docs` generates this page from the code.',
    '',
    ...clientsDoc,
    ...replicationDoc,
    '## mqadmin',
    '',
    "RocketMQ's own mqadmin 5.5.0 works with TernMQ. The table lists its 96 sub-commands, and whether TernMQ's broker and NameServer support them. Without Java, use",
    "`ternmq mqadmin <sub-command>` with the same flags, or the command in the third column. Both work with RocketMQ's servers too.",
    '',
    'The last column shows the option that each flag sets. Flags in brackets are accepted and have no effect. `-n` sets the NameServers everywhere.',
    '',
    '| sub-command | supported | `ternmq` command | flags |',
    '|---|---|---|---|',
    ...Object.entries(mqadminNeeds).map(([name, needs]) => mqadminRow(name, needs, supported)),
    '',
    '## Request codes',
    '',
    `TernMQ supports ${count} of the ${ofRocketmq.length} RocketMQ 5 codes. Other codes get the response REQUEST_CODE_NOT_SUPPORTED (3). Codes from 31001 on are TernMQ extensions.`,
    '',
    '| code | name | supported by |',
    '|---|---|---|',
    ...codes.map((name) => `| ${allCodes[name]} | ${name} | ${states.get(name)} |`),
    '',
  ].join('\n')
}

function stateOf(name: RequestCodeName, { allCodes, brokerCodes, namesrvCodes }: SupportedRequests): string {
  const code = allCodes[name] ?? -1
  const by = [brokerCodes.includes(code) && 'broker', namesrvCodes.includes(code) && 'NameServer'].filter(
    (part) => part !== false,
  )
  const parts = [by.length > 0 && by.join(' and '), toClients.includes(name) && 'sent to clients'].filter(
    (part) => part !== false,
  )
  return parts.length > 0 ? parts.join(', ') : (missingReasons[name] ?? 'not yet')
}

function mqadminRow(
  name: string,
  needs: readonly RequestCodeName[] | string,
  supported: SupportedRequests,
): string {
  const entry = supported.mqadmin.find((each) => each.name === name)
  const verb = entry ? `\`${entry.verb}\` | ${flagsText(entry)}` : ' | '
  return `| ${name} | ${serverText(needs, supported)} | ${verb} |`
}

function serverText(needs: readonly RequestCodeName[] | string, supported: SupportedRequests): string {
  if (typeof needs === 'string') return `no: ${needs}`
  const missing = needs.find((each) => {
    const code = RequestCode[each]
    return !supported.brokerCodes.includes(code) && !supported.namesrvCodes.includes(code)
  })
  return missing === undefined ? 'yes' : (missingReasons[missing] ?? 'not yet')
}

/** `-t` topic, [`-u`] */
function flagsText({ flags }: MqadminEntry): string {
  return Object.entries(flags)
    .map(([names, option]) => {
      const flag = `\`${flagText(names.split(',')[0] ?? '')}\``
      return option === '' ? `[${flag}]` : `${flag} ${option}`
    })
    .join(', ')
}
