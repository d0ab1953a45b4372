import { consumingAccess, groupAccess, topicAccess } from '../accesses.ts'
import type { Access, Action } from '../policy.ts'
import { pushAll } from '../../base/lists.ts'
import type { Steps } from '../../base/steps.ts'
import { RequestCode, type RequestCodeName } from '../../protocol/frame/request-code.ts'
import { parseOffsetMessageId } from '../../protocol/message/message-id.ts'
import { isRetryTopic, SystemTopic } from '../../protocol/model/names.ts'
import {
  assignment,
  batchAck,
  clientConfigCheck,
  groupConfig,
  groupList,
  heartbeat,
  lock,
  requestMode,
  topicList,
} from './body-rights.ts'

/** Input for computing the right to a request: the same fields that its handler reads. */
export interface RightsRequest {
  field(name: string): string | undefined
  /**
   * Returns the original topic of the record at an offset of the log. Undefined if there is none.
   */
  topicOfRecord(physicalOffset: number): string | undefined
  readonly clusterName: string
}

/**
 * Returns the permissions that a request requires. If empty, any authenticated user may send it. If
 * undefined, no user may.
 */
export type Right = (request: RightsRequest) => readonly Access[] | undefined

/** A right that depends on the names in the body. */
export interface BodyRight {
  readonly ofBody: (body: Buffer) => Steps<readonly Access[]>
}

/**
 * Returns the right for a request code. Undefined if none is declared: then no user may send it
 * (R25).
 */
export function rightOf(code: number): Right | BodyRight | undefined {
  return byCode.get(code)
}

/** For requests from brokers to clients, which clients must not send. */
const forbidden: Right = () => undefined

function cluster(...anyOf: Action[]): Right {
  return ({ clusterName }) => [{ resource: { type: 'Cluster', name: clusterName }, anyOf }]
}

/** Right to the topic in a field. Without the field, no user may send the request. */
function topic(field: string, ...anyOf: Action[]): Right {
  return (request) => {
    const name = request.field(field)
    return name === undefined ? undefined : [topicAccess(name, anyOf)]
  }
}

function group(field: string, ...anyOf: Action[]): Right {
  return (request) => {
    const name = request.field(field)
    return name === undefined ? undefined : [groupAccess(name, anyOf)]
  }
}

/**
 * Right to the topic and the group in the fields `topic` and `consumerGroup`. The group's own retry
 * topic requires only the right to the group. Its retry topics for pops require the right to the
 * original topic as well.
 */
function consuming(...anyOf: Action[]): Right {
  return (request) => {
    const [topicName, groupName] = [request.field('topic'), request.field('consumerGroup')]
    if (topicName === undefined || groupName === undefined) return undefined
    return consumingAccess(topicName, groupName, anyOf)
  }
}

/** TernMQ's tools add `consumerGroup` for the retry topics of its pops, whose names do not show their group. */
function topicOrConsuming(...anyOf: Action[]): Right {
  const [alone, ofGroup] = [topic('topic', ...anyOf), consuming(...anyOf)]
  return (request) => (request.field('consumerGroup') ? ofGroup : alone)(request)
}

function both(...rights: Right[]): Right {
  return (request) => {
    const all: Access[] = []
    for (const right of rights) {
      const accesses = right(request)
      if (!accesses) return undefined
      pushAll(all, accesses)
    }
    return all
  }
}

/** A right that is only required if the field is present. */
function optional(field: string, right: Right): Right {
  return (request) => (request.field(field) ? right(request) : [])
}

/** For reports on the one topic or group in a field, or on all if the field is absent. */
function oneOrAll(field: string, right: Right): Right {
  const toAll = cluster('Get')
  return (request) => (request.field(field) ? right : toAll)(request)
}

/** Right to all topics in a field with a list. */
function topics(field: string, ...anyOf: Action[]): Right {
  return (request) =>
    (request.field(field) ?? '')
      .split(';')
      .filter((name) => name !== '')
      .map((name) => topicAccess(name, anyOf))
}

/**
 * Right to the topic of a stored message. Ignores the topic in the request, because a client could
 * combine it with any offset.
 */
function record(offsetOf: (request: RightsRequest) => number, ...anyOf: Action[]): Right {
  return (request) => {
    const name = request.topicOfRecord(offsetOf(request))
    return name === undefined ? [] : [topicAccess(name, anyOf)]
  }
}

function offsetField(name: string): (request: RightsRequest) => number {
  return (request) => {
    const text = request.field(name) ?? ''
    return /^\d{1,16}$/.test(text) ? Number(text) : -1
  }
}

/**
 * For messages returned for a retry: their topic must be readable by the group, or one of its own
 * retry topics.
 */
const sendBack: Right = (request) => {
  const groupName = request.field('group')
  if (groupName === undefined) return undefined
  const name = request.topicOfRecord(offsetField('offset')(request))
  return name === undefined ? [groupAccess(groupName, ['Sub'])] : consumingAccess(name, groupName, ['Sub'])
}

/** Finds the topic as `SendFields` does: the short field name has priority. */
const send: Right = (request) => {
  const name = request.field('b') ?? request.field('topic')
  return name === undefined ? undefined : [topicAccess(name, [isRetryTopic(name) ? 'Sub' : 'Pub'])]
}

const route: Right = (request) => {
  const name = request.field('topic')
  if (name === undefined) return undefined
  // producers of new topics read this template topic first
  return name === SystemTopic.AUTO_CREATE ? [] : [topicAccess(name, ['Pub', 'Sub', 'Get'])]
}

const reads = ['Get', 'Sub'] as const

/**
 * The rights required by all RocketMQ requests (DefaultAuthorizationContextBuilder and the
 * annotations of 5.x headers). Stricter where RocketMQ allows a request for every authenticated
 * user: requests without fields, and requests that identify a message by its offset. The type makes
 * sure that each new request code gets a right.
 */
const rights: Readonly<Record<RequestCodeName, Right | BodyRight>> = {
  SEND_MESSAGE: send,
  SEND_MESSAGE_V2: send,
  SEND_BATCH_MESSAGE: send,
  SEND_REPLY_MESSAGE: send,
  SEND_REPLY_MESSAGE_V2: send,
  RECALL_MESSAGE: topic('topic', 'Pub'),
  END_TRANSACTION: both(
    optional('topic', topic('topic', 'Pub')),
    record(offsetField('commitLogOffset'), 'Pub'),
  ),
  CONSUMER_SEND_MSG_BACK: sendBack,
  PULL_MESSAGE: consuming('Sub'),
  LITE_PULL_MESSAGE: consuming('Sub'),
  POP_MESSAGE: consuming('Sub'),
  ACK_MESSAGE: consuming('Sub'),
  BATCH_ACK_MESSAGE: { ofBody: batchAck },
  CHANGE_MESSAGE_INVISIBLETIME: consuming('Sub'),
  PEEK_MESSAGE: consuming('Sub'),
  NOTIFICATION: consuming('Sub'),
  POLLING_INFO: consuming(...reads),
  QUERY_MESSAGE: topicOrConsuming(...reads),
  VIEW_MESSAGE_BY_ID: record(offsetField('offset'), ...reads),
  QUERY_CONSUMER_OFFSET: consuming(...reads),
  UPDATE_CONSUMER_OFFSET: consuming('Sub', 'Update'),
  SEARCH_OFFSET_BY_TIMESTAMP: topic('topic', ...reads),
  GET_MAX_OFFSET: topicOrConsuming(...reads),
  GET_MIN_OFFSET: topic('topic', ...reads),
  GET_EARLIEST_MSG_STORETIME: topic('topic', ...reads),
  HEART_BEAT: { ofBody: heartbeat },
  UNREGISTER_CLIENT: optional('consumerGroup', group('consumerGroup', 'Sub')),
  GET_CONSUMER_LIST_BY_GROUP: group('consumerGroup', ...reads),
  CHECK_CLIENT_CONFIG: { ofBody: clientConfigCheck },
  LOCK_BATCH_MQ: { ofBody: lock },
  UNLOCK_BATCH_MQ: { ofBody: lock },
  QUERY_ASSIGNMENT: { ofBody: assignment },
  GET_ROUTEINFO_BY_TOPIC: route,
  TERN_GET_KAFKA_NODES: cluster('Get'),
  TERN_GET_GRPC_ROUTE: both(cluster('Get'), optional('create', topic('topic', 'Create'))),

  UPDATE_AND_CREATE_TOPIC: topic('topic', 'Create'),
  UPDATE_AND_CREATE_TOPIC_LIST: { ofBody: topicList },
  TERN_CHECK_TOPIC_LIST: { ofBody: topicList },
  UPDATE_AND_CREATE_STATIC_TOPIC: topic('topic', 'Create'),
  DELETE_TOPIC_IN_BROKER: topic('topic', 'Delete'),
  GET_TOPIC_CONFIG: topic('topic', 'Get'),
  GET_TOPIC_STATS_INFO: topic('topic', 'Get'),
  QUERY_TOPIC_CONSUME_BY_WHO: topic('topic', 'Get'),
  QUERY_CONSUME_QUEUE: both(topic('topic', 'Get'), optional('consumerGroup', group('consumerGroup', 'Get'))),
  UPDATE_AND_CREATE_SUBSCRIPTIONGROUP: { ofBody: groupConfig },
  UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST: { ofBody: groupList },
  TERN_CHECK_GROUP_LIST: { ofBody: groupList },
  DELETE_SUBSCRIPTIONGROUP: group('groupName', 'Delete'),
  GET_SUBSCRIPTIONGROUP_CONFIG: group('group', 'Get'),
  UPDATE_AND_GET_GROUP_FORBIDDEN: both(topic('topic', 'Update'), group('group', 'Update')),
  GET_CONSUMER_CONNECTION_LIST: group('consumerGroup', 'Get'),
  GET_CONSUMER_RUNNING_INFO: group('consumerGroup', 'Get'),
  GET_CONSUME_STATS: both(
    group('consumerGroup', 'Get'),
    optional('topic', topic('topic', 'Get')),
    topics('topicList', 'Get'),
  ),
  QUERY_CONSUME_TIME_SPAN: both(topic('topic', 'Get'), group('group', 'Get')),
  QUERY_TOPICS_BY_CONSUMER: group('group', 'Get'),
  QUERY_SUBSCRIPTION_BY_CONSUMER: both(topic('topic', 'Get'), group('group', 'Get')),
  QUERY_CORRECTION_OFFSET: both(topic('topic', 'Get'), group('compareGroup', 'Get')),
  CLONE_GROUP_OFFSET: both(
    group('srcGroup', 'Get', 'Update'),
    group('destGroup', 'Update'),
    optional('topic', topic('topic', 'Update')),
  ),
  INVOKE_BROKER_TO_RESET_OFFSET: both(topic('topic', 'Update'), group('group', 'Update')),
  TERN_GET_REPLICATION: cluster('Get'),
  TERN_PROMOTE_SLAVE: cluster('Update'),
  TERN_TEST_ALERT: cluster('Update'),
  TERN_TRANSFER_LEADER: cluster('Update'),
  TERN_REMOVE_MEMBER: cluster('Update'),
  TERN_RAISE_FEATURE_LEVEL: cluster('Update'),
  TERN_HAND_OVER: cluster('Update'),
  TERN_REBUILD_SLAVE: cluster('Update'),
  TERN_LEAVE_MASTER: cluster('Update'),
  // the sender has checked the rights of its client
  TERN_FORWARD_GRPC_CALL: cluster('Update'),
  // the sender has checked the password of its client
  TERN_FORWARD_KAFKA_CALL: cluster('Update'),
  TERN_GET_SLAVE_READS: both(topic('topic', 'Get'), group('group', 'Get')),
  TERN_PREVIEW_OFFSET_RESET: both(topic('topic', 'Get'), group('group', 'Get')),
  // these apply to all groups
  TERN_LIST_OFFSET_CHANGES: cluster('Get'),
  TERN_UNDO_OFFSET_CHANGE: cluster('Update'),
  INVOKE_BROKER_TO_GET_CONSUMER_STATUS: both(topic('topic', 'Get'), group('group', 'Get')),
  CONSUME_MESSAGE_DIRECTLY: both(
    group('consumerGroup', 'Sub'),
    record(({ field }) => parseOffsetMessageId(field('msgId') ?? '').offset, ...reads),
  ),
  SET_MESSAGE_REQUEST_MODE: { ofBody: requestMode },

  TERN_GET_TOPIC_ENDS: cluster('Get'),
  TERN_REPORT_TOPICS: oneOrAll('topic', topic('topic', 'Get')),
  TERN_REPORT_GROUPS: oneOrAll(
    'group',
    both(group('group', 'Get'), optional('topic', topic('topic', 'Get'))),
  ),
  TERN_COUNT_PARKED: cluster('Get'),
  TERN_GET_ALERTS: cluster('Get'),
  GET_ALL_TOPIC_CONFIG: cluster('Get', 'List'),
  GET_ALL_SUBSCRIPTIONGROUP_CONFIG: cluster('Get', 'List'),
  GET_ALL_MESSAGE_REQUEST_MODE: cluster('Get', 'List'),
  GET_ALL_CONSUMER_OFFSET: cluster('Get', 'List'),
  GET_ALL_DELAY_OFFSET: cluster('Get', 'List'),
  GET_ALL_PRODUCER_INFO: cluster('Get', 'List'),
  GET_ALL_TOPIC_LIST_FROM_NAMESERVER: cluster('Get', 'List'),
  GET_TOPICS_BY_CLUSTER: cluster('Get', 'List'),
  GET_SYSTEM_TOPIC_LIST_FROM_NS: cluster('Get', 'List'),
  GET_SYSTEM_TOPIC_LIST_FROM_BROKER: cluster('Get', 'List'),
  GET_UNIT_TOPIC_LIST: cluster('Get', 'List'),
  GET_HAS_UNIT_SUB_TOPIC_LIST: cluster('Get', 'List'),
  GET_HAS_UNIT_SUB_UNUNIT_TOPIC_LIST: cluster('Get', 'List'),
  GET_TOPIC_CONFIG_LIST: cluster('Get', 'List'),
  GET_TOPIC_NAME_LIST: cluster('Get', 'List'),
  GET_KVLIST_BY_NAMESPACE: cluster('Get', 'List'),
  AUTH_LIST_USER: cluster('Get', 'List'),
  AUTH_LIST_ACL: cluster('Get', 'List'),

  QUERY_BROKER_OFFSET: cluster('Get'),
  GET_BROKER_CONFIG: cluster('Get'),
  GET_BROKER_RUNTIME_INFO: cluster('Get'),
  GET_CLIENT_CONFIG: cluster('Get'),
  // mqadmin exportPopRecord: changes the storage format for all groups
  POP_ROLLBACK: cluster('Update'),
  GET_TIMER_CHECK_POINT: cluster('Get'),
  GET_TIMER_METRICS: cluster('Get'),
  TERN_LIST_DELAYS: cluster('Get'),
  TERN_COUNT_DELAYS: cluster('Get'),
  TERN_LIST_TRANSACTIONS: cluster('Get'),
  TERN_LIST_KAFKA_TRANSACTIONS: oneOrAll('topic', topic('topic', ...reads)),
  TERN_GET_RECORD_KIND: topic('topic', ...reads),
  TERN_GET_MESSAGE_PROGRESS: consuming('Get'),
  TERN_GET_IMPORT_PROGRESS: cluster('Get'),
  // these concern all groups
  TERN_GET_COMMITTED_RANGES: both(cluster('Get'), topic('topic', 'Get')),
  TERN_READ_COMMITTED: both(cluster('Get'), topic('topic', 'Sub')),
  TERN_BEGIN_IMPORT: cluster('Update'),
  TERN_IMPORT_MESSAGES: cluster('Update'),
  TERN_IMPORT_DELAYS: cluster('Update'),
  TERN_IMPORT_OFFSETS: cluster('Update'),
  GET_KV_CONFIG: cluster('Get'),
  GET_BROKER_CLUSTER_INFO: cluster('Get'),
  GET_PRODUCER_CONNECTION_LIST: cluster('Get'),
  GET_BROKER_CONSUME_STATS: cluster('Get'),
  VIEW_BROKER_STATS_DATA: cluster('Get'),
  GET_NAMESRV_CONFIG: cluster('Get'),
  WHO_CONSUME_THE_MESSAGE: cluster('Get'),
  CHECK_ROCKSDB_CQ_WRITE_PROGRESS: cluster('Get'),
  EXPORT_ROCKSDB_CONFIG_TO_JSON: cluster('Get'),
  GET_BROKER_MEMBER_GROUP: cluster('Get'),
  GET_BROKER_HA_STATUS: cluster('Get'),
  GET_BROKER_EPOCH_CACHE: cluster('Get'),
  GET_COLD_DATA_FLOW_CTR_INFO: cluster('Get'),
  GET_BROKER_LITE_INFO: cluster('Get'),
  GET_PARENT_TOPIC_INFO: cluster('Get'),
  GET_LITE_TOPIC_INFO: cluster('Get'),
  GET_LITE_CLIENT_INFO: cluster('Get'),
  GET_LITE_GROUP_INFO: cluster('Get'),
  CONTROLLER_GET_REPLICA_INFO: cluster('Get'),
  CONTROLLER_GET_METADATA_INFO: cluster('Get'),
  CONTROLLER_GET_SYNC_STATE_DATA: cluster('Get'),
  CONTROLLER_GET_NEXT_BROKER_ID: cluster('Get'),
  GET_CONTROLLER_CONFIG: cluster('Get'),
  AUTH_GET_USER: cluster('Get'),
  GET_BROKER_CLUSTER_ACL_INFO: cluster('Get'),
  GET_BROKER_CLUSTER_ACL_CONFIG: cluster('Get'),
  AUTH_GET_ACL: cluster('Get'),
  TERN_TEST_PERMISSION: cluster('Get'),
  TERN_GET_AUDIT_LOG: cluster('Get'),
  TERN_GET_LEADER_CHANGES: cluster('Get'),
  // the connection handles it before the guard runs
  TERN_STATE_ORIGIN: forbidden,

  UPDATE_BROKER_CONFIG: cluster('Update'),
  TRIGGER_DELETE_FILES: cluster('Update'),
  PUT_KV_CONFIG: cluster('Update'),
  DELETE_KV_CONFIG: cluster('Update'),
  REGISTER_BROKER: cluster('Update'),
  UNREGISTER_BROKER: cluster('Update'),
  QUERY_DATA_VERSION: cluster('Update'),
  BROKER_HEARTBEAT: cluster('Update'),
  WIPE_WRITE_PERM_OF_BROKER: cluster('Update'),
  ADD_WRITE_PERM_OF_BROKER: cluster('Update'),
  DELETE_TOPIC_IN_NAMESRV: cluster('Update'),
  REGISTER_TOPIC_IN_NAMESRV: cluster('Update'),
  UPDATE_NAMESRV_CONFIG: cluster('Update'),
  SUSPEND_CONSUMER: cluster('Update'),
  RESUME_CONSUMER: cluster('Update'),
  RESET_CONSUMER_OFFSET_IN_BROKER: cluster('Update'),
  ADJUST_CONSUMER_THREAD_POOL: cluster('Update'),
  REGISTER_FILTER_SERVER: cluster('Update'),
  REGISTER_MESSAGE_FILTER_CLASS: cluster('Update'),
  CLEAN_EXPIRED_CONSUMEQUEUE: cluster('Update'),
  CLEAN_UNUSED_TOPIC: cluster('Update'),
  DELETE_EXPIRED_COMMITLOG: cluster('Update'),
  RESUME_CHECK_HALF_MESSAGE: cluster('Update'),
  ADD_BROKER: cluster('Update'),
  REMOVE_BROKER: cluster('Update'),
  NOTIFY_MIN_BROKER_ID_CHANGE: cluster('Update'),
  EXCHANGE_BROKER_HA_INFO: cluster('Update'),
  RESET_MASTER_FLUSH_OFFSET: cluster('Update'),
  NOTIFY_BROKER_ROLE_CHANGED: cluster('Update'),
  CONTROLLER_ALTER_SYNC_STATE_SET: cluster('Update'),
  CONTROLLER_ELECT_MASTER: cluster('Update'),
  CONTROLLER_REGISTER_BROKER: cluster('Update'),
  CONTROLLER_APPLY_BROKER_ID: cluster('Update'),
  UPDATE_CONTROLLER_CONFIG: cluster('Update'),
  CLEAN_BROKER_DATA: cluster('Update'),
  SWITCH_TIMER_ENGINE: cluster('Update'),
  POP_LITE_MESSAGE: cluster('Update'),
  LITE_SUBSCRIPTION_CTL: cluster('Update'),
  ACK_LITE_MESSAGE: cluster('Update'),
  NOTIFY_UNSUBSCRIBE_LITE: cluster('Update'),
  TRIGGER_LITE_DISPATCH: cluster('Update'),
  UPDATE_COLD_DATA_FLOW_CTR_CONFIG: cluster('Update'),
  REMOVE_COLD_DATA_FLOW_CTR_CONFIG: cluster('Update'),
  SET_COMMITLOG_READ_MODE: cluster('Update'),
  UPDATE_AND_CREATE_ACL_CONFIG: cluster('Update'),
  DELETE_ACL_CONFIG: cluster('Update'),
  UPDATE_GLOBAL_WHITE_ADDRS_CONFIG: cluster('Update'),
  AUTH_CREATE_USER: cluster('Update'),
  AUTH_UPDATE_USER: cluster('Update'),
  AUTH_DELETE_USER: cluster('Update'),
  AUTH_CREATE_ACL: cluster('Update'),
  AUTH_UPDATE_ACL: cluster('Update'),
  AUTH_DELETE_ACL: cluster('Update'),

  CHECK_TRANSACTION_STATE: forbidden,
  NOTIFY_CONSUMER_IDS_CHANGED: forbidden,
  RESET_CONSUMER_CLIENT_OFFSET: forbidden,
  GET_CONSUMER_STATUS_FROM_CLIENT: forbidden,
  RESET_CONSUMER_OFFSET_IN_CONSUMER: forbidden,
  PUSH_REPLY_MESSAGE_TO_CLIENT: forbidden,
  BROKER_CLOSE_CHANNEL_REQUEST: forbidden,
  CHECK_NOT_ACTIVE_BROKER_REQUEST: forbidden,
  GET_BROKER_LIVE_INFO_REQUEST: forbidden,
  GET_SYNC_STATE_DATA_REQUEST: forbidden,
  RAFT_BROKER_HEART_BEAT_EVENT_REQUEST: forbidden,
}

const byCode = new Map<number, Right | BodyRight>()
for (const [name, right] of Object.entries(rights)) byCode.set(RequestCode[name as RequestCodeName], right)
