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
import type { FormSettings } from '../model/topic-forms.ts'
import type { AnyApi } from './codec/api.ts'

/** Settings of the gateway. They are read at each use. */
export interface KafkaSettings extends FormSettings {
  /** Partitions of a topic that is created without a number. */
  readonly kafkaNumPartitions: number
  /** The default of `min.insync.replicas`. */
  readonly kafkaMinInsyncReplicas: number
  /** Longest timeout that a producer may give its transactions. */
  readonly kafkaTransactionTimeoutMsMax: number
  readonly kafkaTransactionalIdExpirationMs: number
  readonly kafkaTransactionalIdsMax: number
  /** How long an unused group is kept; -1 for no limit. */
  readonly kafkaGroupRetentionMs: number
  /** Whether groups without `expires` expire too. */
  readonly kafkaExpireExistingGroups: boolean
  /** How long an empty group waits for more members after each new one. */
  readonly kafkaInitialRebalanceDelayMs: number
}

/** The brokers of one group. That of another group can be outdated. */
export interface GroupView {
  /** -1 if none is known. */
  readonly leaderId: number
  /** -1 if none is known. */
  readonly leaderEpoch: number
  readonly nodes: readonly KafkaNode[]
  readonly downIds: readonly number[]
}

/** `nodes` and `downIds` cover all groups, and `leaderId` is that of the own. All fields are read at each use. */
export interface KafkaCluster extends KafkaNodes {
  /** Whether this broker is the master or leader, and has begun to work as that. It is constant for a gateway. */
  readonly isLeader: boolean
  viewOf(group: string): GroupView
  /** Renews old views, as `lookUp` does too. It resolves soon, also if a group is down. Undefined if all are fresh. */
  refresh?(): Promise<unknown> | undefined
  /** The brokers that do not respond. `nodes` has them for a while. */
  readonly downIds?: readonly number[]
  /**
   * Whether a broker of another name has queues of a topic.
   * @param topic its stored name
   */
  isElsewhere(topic: string): boolean
  /** Resolves when `isElsewhere` knows these topics, or after a short time. Clients describe or create a topic first. */
  lookUp?(topics: Iterable<string>): Promise<void>
  /** See `EpochFloors.whenReached`. */
  whenEpochsReached?(topics: readonly string[]): Promise<void> | undefined
  /**
   * Passes a call to `KafkaGateway.handleForwarded` of the leader.
   * @returns undefined if no leader is known, also after a short wait
   * @throws MqError
   */
  forward?(call: ForwardedKafkaCall): Promise<Buffer | undefined>
}

/** Learns of all calls. */
export interface CallWatcher {
  began(api: AnyApi, clientId: string): void
  /** Called with the first error of a response. */
  failed(api: AnyApi, errorCode: number): void
  /** Called when a client names a topic that is static, or has queues on another broker. */
  topicRefused(stored: string): void
}

/** What admin calls change outside the broker. */
export interface ServerAdmin {
  /** Undefined without `authenticationEnabled`. */
  readonly accounts: AccountAdmin | undefined
  readonly config: Pick<BrokerConfigPort, 'properties' | 'change' | 'checkQuotas' | 'mayChange'>
  readonly others: Pick<OtherServers, 'changePolicies' | 'changeSetting'>
}

/** Dependencies of the gateway. */
export interface KafkaParts {
  readonly turn: Turn
  /** Shared by all listeners of the process. */
  readonly budget: ConnectionBudget
  readonly settings: KafkaSettings
  readonly cluster: KafkaCluster
  readonly server: ServerAdmin
  readonly access: AccessControl
  readonly watcher?: CallWatcher
  /** The ports whose clients get direct addresses. Default: none. */
  readonly directPorts?: ReadonlySet<number>
}

/** What `LEADER_SERVICES` get. */
export type LeaderParts = Pick<GatewayParts, 'broker' | 'log' | 'settings' | 'state'>

/** What the parts of the gateway get. */
export interface GatewayParts extends KafkaParts {
  readonly broker: Broker
  readonly state: KafkaState
  /** Repeated lines are left out, so each refusal may be logged. */
  readonly log: Logger
}
