import type { Endpoint } from '../base/host.ts'
import type { PopSettings } from './pop-settings.ts'
import type { ColdSettings } from './tables/quotas/cold-reads.ts'

/** Settings of a broker at its start. `server` creates them from the settings table. The names are RocketMQ's. */
export interface BrokerSettings {
  readonly brokerClusterName: string
  readonly brokerName: string
  /** Whether the broker belongs to a Raft group. If so, it is a slave until it is elected. */
  readonly isRaftMember?: boolean
  /** Whether clients need a user to send to topics. Default: false. */
  readonly hasUsers?: boolean
  /** Whether consumers may read from slaves. Default: false. */
  readonly slaveReadEnable?: boolean
  /** Address that clients get (advertisedAddress, or brokerIP1 and listenPort). Tools and other brokers know the broker by it. */
  readonly advertised: Endpoint
  /** The address that the broker listens on in its own network. Set if clients get a different advertisedAddress. */
  readonly direct?: Endpoint | undefined
  /** The IP address at which the broker is reached in its own network. Default: the host of `direct`. */
  readonly directIp?: string | undefined
  /** `advertised` with an IP address instead of a host name. It is part of message ids. */
  readonly storeHost: Endpoint
  /** `Permission` bits of the whole broker. */
  readonly brokerPermission: number
  readonly autoCreateTopicEnable: boolean
  readonly autoCreateSubscriptionGroup: boolean
  /** Whether groups named CID_RMQ_SYS_... are created even if others are not. Default: true. */
  readonly enableCreateSysGroup?: boolean
  /** Whether topics may have the message type MIXED. Default: true. */
  readonly enableMixedMessageType?: boolean
  readonly defaultTopicQueueNums: number
  /** Maximum number of topics that clients may create by sending. Topics created by an admin do not count. */
  readonly autoCreatedTopicsMax: number
  readonly autoCreatedGroupsMax: number
  /** Whether `autoCreatedGroupsMax` has its default value because the operator has not set it. Default: false. */
  readonly isGroupLimitDefault?: boolean
  readonly clusterTopicEnable: boolean
  readonly brokerTopicEnable: boolean
  readonly traceTopicEnable: boolean
  readonly msgTraceTopicName: string
  /** Maximum bytes of a message body. */
  readonly maxMessageSize: number
  readonly longPollingEnable: boolean
  /** Milliseconds that pulls wait for messages if `longPollingEnable` is off. */
  readonly shortPollingTimeMills: number
  readonly litePullMessageEnable: boolean
  /** Whether to check the offsets of consumers that return long after the log has lost its end and reused offsets. */
  readonly checkLateConsumers: boolean
  /** Whether consumers may filter by SQL92. */
  readonly enablePropertyFilter: boolean
  /** Whether messages of retry topics are filtered too, with the group's filter for their original topic. */
  readonly filterSupportRetry: boolean
  /**
   * Whether the broker itself resets offsets, at the next pull. Otherwise it sends the reset to the
   * group's clients. Default: true.
   */
  readonly useServerSideResetOffset?: boolean
  /** Whether transactional messages are refused. */
  readonly rejectTransactionMessage: boolean
  /** Minimum age in milliseconds of a half message before its producer is asked for the transaction's state. */
  readonly transactionTimeOut: number
  /** Milliseconds between two rounds of transaction checks. */
  readonly transactionCheckInterval: number
  /** Number of unanswered checks after which a half message is set aside and no longer checked. */
  readonly transactionCheckMax: number
  /** Whether replies to requests are also stored, and not only pushed to the waiting clients. */
  readonly storeReplyMessageEnable: boolean
  readonly pop: PopSettings
  readonly cold: ColdSettings
  /** Maximum delay of a message in seconds. */
  readonly timerMaxDelaySec: number
  /** Timer messages that wait this many seconds or longer are rewritten meanwhile, as their log file expires. */
  readonly timerRollWindowSec: number
  /** Whether timer messages may be recalled before they are due. */
  readonly recallMessageEnable: boolean
  readonly enableLmq: boolean
  readonly maxLiteSubscriptionCount: number
  /** Milliseconds in which messages with the same TERN_DEDUP_KEY are stored only once; 0: deduplication is off. */
  readonly dedupWindowMs: number
  /** Maximum number of deduplication keys in memory. */
  readonly dedupKeysMax: number
  readonly regionId: string
  readonly traceOn: boolean
}
