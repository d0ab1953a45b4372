import type { AccessControl } from '../../../access/access-control.ts'
import type { AccountAdmin } from '../../../auth/account-admin.ts'
import type { Logger } from '../../../base/host.ts'
import type { Turn } from '../../../base/turn.ts'
import type { Broker } from '../../../broker/broker.ts'
import type { OtherServers } from '../../../cluster/other-servers.ts'
import type { ForwardedKafkaCall } from '../../../protocol/model/forwarded-kafka-call.ts'
import type { KafkaNode, KafkaNodes } from '../../../protocol/model/kafka-nodes.ts'
import type { ConnectionBudget } from '../../../transport/connection-budget.ts'
import type { BrokerConfigPort } from '../../contract/management.ts'
import type { KafkaState } from '../model/kafka-state.ts'
import type { BatchFormatSettings } from '../model/topic-batch-formats.ts'
import type { AnyApi } from './codec/api.ts'

/** Settings of the gateway. They are read at each use. */
export interface KafkaSettings extends BatchFormatSettings {
  /** The partition count of a topic that is created without one. */
  readonly kafkaNumPartitions: number
  /** The default of `min.insync.replicas`. */
  readonly kafkaMinInsyncReplicas: number
  /** Longest timeout that a producer may give its transactions. */
  readonly kafkaTransactionTimeoutMsMax: number
  readonly kafkaTransactionalIdExpirationMs: number
  readonly kafkaTransactionalIdsMax: number
  /** How long an unused group is kept; -1 for no limit. */
  readonly kafkaGroupRetentionMs: number
  /** Whether retention also applies to groups that no Kafka client created, or that predate TernMQ 0.12.0. */
  readonly kafkaExpireExistingGroups: boolean
  /** How long the first rebalance of an empty consumer group waits for more members after each new one. */
  readonly kafkaInitialRebalanceDelayMs: number
}

/** The brokers of one broker group. The view of another group can be outdated. */
export interface GroupView {
  /** The leader's node id; -1 if none is known. */
  readonly leaderId: number
  /** The broker group's leader epoch; -1 if none is known. */
  readonly leaderEpoch: number
  readonly nodes: readonly KafkaNode[]
  readonly downIds: readonly number[]
}

/** The live cluster view. `nodes` and `downIds` cover all broker groups; `leaderId` is this group's leader. */
export interface KafkaCluster extends KafkaNodes {
  /** Whether this broker is the active master or leader. It is constant for the life of a gateway. */
  readonly isLeader: boolean
  viewOf(group: string): GroupView
  /** Refreshes stale views of other broker groups. Resolves soon even if one is down. Undefined if all are fresh. */
  refresh?(): Promise<unknown> | undefined
  /** The ids of the brokers that do not respond. `nodes` still lists them for a while. */
  readonly downIds?: readonly number[]
  /**
   * Whether a topic has queues at other brokers that are not partitions of this Kafka cluster.
   * @param topic its stored name
   */
  isElsewhere(topic: string): boolean
  /** Loads whether these topics have queues outside this Kafka cluster (`isElsewhere`). Waits only briefly. */
  lookUp?(topics: Iterable<string>): Promise<void>
  /** Resolves when the broker groups of these topics report their raised leader epochs, or after a short time. */
  whenEpochsReached?(topics: readonly string[]): Promise<void> | undefined
  /**
   * Passes a call to `KafkaGateway.handleForwarded` of the leader.
   * @returns undefined if no leader is known, also after a short wait
   * @throws MqError
   */
  forward?(call: ForwardedKafkaCall): Promise<Buffer | undefined>
}

/** Observes all Kafka calls, for metrics and diagnostics. */
export interface CallWatcher {
  began(api: AnyApi, clientId: string): void
  /** Called with the first error of a response. */
  failed(api: AnyApi, errorCode: number): void
  /** Called when a topic is refused because it is a RocketMQ static topic, or has queues outside the Kafka cluster. */
  topicRefused(stored: string): void
}

/** The server state outside the broker that admin calls change: accounts, settings and other servers. */
export interface ServerAdmin {
  /** Manages the broker's users. Undefined without `authenticationEnabled`. */
  readonly accounts: AccountAdmin | undefined
  readonly config: Pick<BrokerConfigPort, 'properties' | 'change' | 'checkQuotas' | 'mayChange'>
  readonly others: Pick<OtherServers, 'changePolicies' | 'changeSetting'>
}

/** Dependencies of the gateway. */
export interface KafkaParts {
  readonly turn: Turn
  /** The connection budget, shared by all listeners of the process. */
  readonly budget: ConnectionBudget
  readonly settings: KafkaSettings
  readonly cluster: KafkaCluster
  readonly server: ServerAdmin
  readonly access: AccessControl
  readonly watcher?: CallWatcher
  /** The ports whose clients get the brokers' internal addresses instead of the advertised ones. Default: none. */
  readonly directPorts?: ReadonlySet<number>
}

/** The dependencies of the `LEADER_SERVICES`. */
export type LeaderParts = Pick<GatewayParts, 'broker' | 'log' | 'settings' | 'state'>

/** The dependencies that all handlers of the gateway get. */
export interface GatewayParts extends KafkaParts {
  readonly broker: Broker
  readonly state: KafkaState
  /** A logger that suppresses repeated lines, so every refusal may be logged. */
  readonly log: Logger
}
