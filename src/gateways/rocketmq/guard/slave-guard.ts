import { MqError } from '../../../base/errors.ts'
import type { Broker } from '../../../broker/broker.ts'
import { RequestCode, type RequestCodeName } from '../../../protocol/frame/request-code.ts'
import { slaveRefusalFields } from '../../../protocol/frame/slave-refusal.ts'
import { MASTER_ID } from '../../../protocol/model/master-id.ts'
import type { RoleGuard } from '../../../remoting/request-dispatcher.ts'

/**
 * What a slave does with each request that a broker supports. The response codes are those of
 * RocketMQ, so that clients go to another broker or retry. RocketMQ's slaves accept changes, and
 * lose them when they copy the tables of their master the next time.
 */
export const slaveRules = {
  /** Refused as busy: these add records to the log. Pops do so too. */
  write: [
    ...['SEND_MESSAGE', 'SEND_MESSAGE_V2', 'SEND_BATCH_MESSAGE', 'SEND_REPLY_MESSAGE'],
    ...['SEND_REPLY_MESSAGE_V2', 'CONSUMER_SEND_MSG_BACK', 'POP_MESSAGE', 'PEEK_MESSAGE', 'NOTIFICATION'],
    ...['ACK_MESSAGE', 'BATCH_ACK_MESSAGE', 'CHANGE_MESSAGE_INVISIBLETIME', 'TERN_FORWARD_GRPC_CALL'],
  ],
  /** Refused as busy unless `slaveReadEnable` is on. */
  read: ['PULL_MESSAGE', 'LITE_PULL_MESSAGE'],
  /** Refused as busy until the slave has copied tables: a group without an offset starts over. */
  copied: ['QUERY_CONSUMER_OFFSET'],
  /** Refused with the address of the master. */
  change: [
    ...['END_TRANSACTION', 'RECALL_MESSAGE', 'RESUME_CHECK_HALF_MESSAGE'],
    ...['TERN_CHECK_TOPIC_LIST', 'TERN_CHECK_GROUP_LIST', 'TERN_FORWARD_KAFKA_CALL'],
    ...['TERN_BEGIN_IMPORT', 'TERN_IMPORT_MESSAGES', 'TERN_IMPORT_DELAYS', 'TERN_IMPORT_OFFSETS'],
    ...['TERN_GET_COMMITTED_RANGES', 'TERN_READ_COMMITTED', 'TERN_RAISE_FEATURE_LEVEL'],
    ...['UPDATE_AND_CREATE_TOPIC', 'UPDATE_AND_CREATE_TOPIC_LIST', 'UPDATE_AND_CREATE_STATIC_TOPIC'],
    ...['UPDATE_AND_CREATE_SUBSCRIPTIONGROUP', 'UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST'],
    ...['DELETE_SUBSCRIPTIONGROUP', 'UPDATE_AND_GET_GROUP_FORBIDDEN', 'SET_MESSAGE_REQUEST_MODE'],
    ...['INVOKE_BROKER_TO_RESET_OFFSET', 'CLONE_GROUP_OFFSET', 'TERN_UNDO_OFFSET_CHANGE', 'POP_ROLLBACK'],
  ],
  /**
   * Handled as by a master. Settings and files belong to each broker itself. The handlers for users,
   * and for the deletion of a topic, know whether these are copied.
   */
  own: [
    ...['HEART_BEAT', 'UNREGISTER_CLIENT', 'CHECK_CLIENT_CONFIG', 'LOCK_BATCH_MQ', 'UNLOCK_BATCH_MQ'],
    ...['QUERY_ASSIGNMENT', 'UPDATE_CONSUMER_OFFSET', 'GET_MAX_OFFSET'],
    ...['GET_MIN_OFFSET', 'SEARCH_OFFSET_BY_TIMESTAMP', 'GET_EARLIEST_MSG_STORETIME', 'QUERY_MESSAGE'],
    ...['VIEW_MESSAGE_BY_ID', 'CONSUME_MESSAGE_DIRECTLY', 'POLLING_INFO', 'QUERY_CONSUME_QUEUE'],
    ...['GET_ALL_TOPIC_CONFIG', 'GET_TOPIC_CONFIG', 'GET_TOPIC_STATS_INFO', 'QUERY_TOPIC_CONSUME_BY_WHO'],
    ...['GET_SYSTEM_TOPIC_LIST_FROM_BROKER', 'GET_ALL_SUBSCRIPTIONGROUP_CONFIG'],
    ...['GET_SUBSCRIPTIONGROUP_CONFIG', 'GET_ALL_CONSUMER_OFFSET', 'GET_ALL_DELAY_OFFSET'],
    ...['GET_ALL_MESSAGE_REQUEST_MODE', 'GET_TIMER_CHECK_POINT', 'GET_TIMER_METRICS'],
    ...['TERN_LIST_DELAYS', 'TERN_COUNT_DELAYS', 'TERN_LIST_TRANSACTIONS', 'TERN_GET_MESSAGE_PROGRESS'],
    ...['TERN_LIST_KAFKA_TRANSACTIONS', 'TERN_GET_RECORD_KIND'],
    ...['GET_CONSUMER_LIST_BY_GROUP', 'GET_CONSUMER_CONNECTION_LIST', 'GET_PRODUCER_CONNECTION_LIST'],
    ...['GET_ALL_PRODUCER_INFO', 'GET_CONSUMER_RUNNING_INFO', 'INVOKE_BROKER_TO_GET_CONSUMER_STATUS'],
    ...['QUERY_TOPICS_BY_CONSUMER', 'QUERY_SUBSCRIPTION_BY_CONSUMER', 'GET_CONSUME_STATS'],
    ...['GET_BROKER_CONSUME_STATS', 'QUERY_CONSUME_TIME_SPAN', 'QUERY_CORRECTION_OFFSET'],
    ...['TERN_PREVIEW_OFFSET_RESET', 'TERN_LIST_OFFSET_CHANGES', 'VIEW_BROKER_STATS_DATA'],
    ...['GET_BROKER_RUNTIME_INFO', 'GET_BROKER_CONFIG', 'UPDATE_BROKER_CONFIG', 'GET_BROKER_MEMBER_GROUP'],
    ...[
      'GET_BROKER_HA_STATUS',
      'TERN_GET_REPLICATION',
      'TERN_PROMOTE_SLAVE',
      'TERN_HAND_OVER',
      'TERN_REBUILD_SLAVE',
      'TERN_LEAVE_MASTER',
      'TERN_GET_SLAVE_READS',
      'TERN_GET_TOPIC_ENDS',
      'TERN_GET_IMPORT_PROGRESS',
      'TERN_REPORT_TOPICS',
      'TERN_REPORT_GROUPS',
      'TERN_COUNT_PARKED',
      'TERN_GET_ALERTS',
      'TERN_TEST_ALERT',
      'TERN_GET_GRPC_ROUTE',
      'TERN_GET_KAFKA_NODES',
      'CLEAN_EXPIRED_CONSUMEQUEUE',
      'CLEAN_UNUSED_TOPIC',
      'DELETE_TOPIC_IN_BROKER',
    ],
    ...['DELETE_EXPIRED_COMMITLOG', 'AUTH_CREATE_USER', 'AUTH_UPDATE_USER', 'AUTH_DELETE_USER'],
    ...['AUTH_GET_USER', 'AUTH_LIST_USER', 'AUTH_CREATE_ACL', 'AUTH_UPDATE_ACL', 'AUTH_DELETE_ACL'],
    ...['AUTH_GET_ACL', 'AUTH_LIST_ACL', 'UPDATE_AND_CREATE_ACL_CONFIG', 'DELETE_ACL_CONFIG'],
    ...['UPDATE_GLOBAL_WHITE_ADDRS_CONFIG', 'GET_BROKER_CLUSTER_ACL_INFO'],
    ...['UPDATE_COLD_DATA_FLOW_CTR_CONFIG', 'REMOVE_COLD_DATA_FLOW_CTR_CONFIG'],
    ...['GET_COLD_DATA_FLOW_CTR_INFO', 'SET_COMMITLOG_READ_MODE'],
    ...['GET_BROKER_CLUSTER_ACL_CONFIG', 'TERN_TEST_PERMISSION'],
    ...['TERN_GET_AUDIT_LOG', 'TERN_GET_LEADER_CHANGES'],
  ],
} as const satisfies Readonly<Record<string, readonly RequestCodeName[]>>

const codesOf = (names: readonly RequestCodeName[]): ReadonlySet<number> =>
  new Set(names.map((name) => RequestCode[name]))

const writes = codesOf(slaveRules.write)
const reads = codesOf(slaveRules.read)
const copied = codesOf(slaveRules.copied)
const changes = codesOf(slaveRules.change)

/** Refuses the requests that only the master of this slave can handle. */
export class SlaveGuard implements RoleGuard {
  readonly #broker: Broker

  constructor(broker: Broker) {
    this.#broker = broker
  }

  /** @throws MqError busy, notMaster */
  check(code: number): void {
    if (reads.has(code)) {
      if (this.#broker.settings.slaveReadEnable) return
      throw new MqError('busy', `${this.#text()}. It lets nobody read (slaveReadEnable)`)
    }
    if (writes.has(code))
      throw new MqError('busy', `${this.#text()}. Only a master accepts messages`, {
        fields: slaveRefusalFields,
      })
    if (copied.has(code) && !this.#broker.tableCopies.hasOffsets)
      throw new MqError('busy', `${this.#text()}. It has copied nothing yet`)
    if (changes.has(code)) throw new MqError('notMaster', `${this.#text()}. Send this request to the master`)
  }

  #text(): string {
    const { masterAddress: master, self } = this.#broker.replication?.status() ?? {}
    if (self?.brokerId === MASTER_ID)
      return `this broker was refused as the master, because of the broker at ${master}: see ternmq broker replication`
    return master ? `this broker is a slave of ${master}` : 'this broker is a slave without a master now'
  }
}
