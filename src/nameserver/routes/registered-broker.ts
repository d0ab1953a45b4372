import type { GroupState } from '../../protocol/frame/group-state.ts'
import type { TopicConfig, TopicConfigTable } from '../../protocol/model/topic-config.ts'
import type { DirectAddress } from './direct-address.ts'
import { checkAddress, checkName } from './name-limits.ts'

/** Data of a broker's registration. */
export interface RegisteredBroker {
  readonly clusterName: string
  readonly brokerName: string
  readonly brokerId: number
  /** `host:port` that clients get. */
  readonly brokerAddr: string
  /** Address from which its slaves replicate. */
  readonly haServerAddr: string
  readonly direct?: DirectAddress | undefined
  /** Id that distinguishes this broker process from all others. Undefined for a RocketMQ broker. */
  readonly startId?: string | undefined
  /** Id of the broker's Raft group. Only TernMQ 0.12.0 and newer report it. */
  readonly raftGroup?: string | undefined
  /** The reported state of the broker's group. Undefined if its queues need not stay in routes while it is down. */
  readonly state?: GroupState | undefined
  readonly zoneName: string | undefined
  /** Undefined for brokers before 5.0, which do not support acting masters. */
  readonly enableActingMaster: boolean | undefined
  /** Time after the last heartbeat until the broker is removed. Default: `BROKER_TIMEOUT_MS`. */
  readonly timeoutMs: number | undefined
  /** Address of a broker that had the name and does not need it any more. */
  readonly formerHolder?: string | undefined
  /** Whether this slave lacks messages that other brokers of its group have. */
  readonly lacksMessages?: boolean
  /** All topics of the broker, or only the changed ones. */
  readonly topics: TopicConfigTable
  /** The part of `topics` to store now, if they are too many for one turn. Default: all. */
  readonly slice?: { readonly configs: readonly TopicConfig[]; readonly isLast: boolean }
  /** Topics that the broker no longer has. Only TernMQ brokers report them. */
  readonly deletedTopics?: readonly string[] | undefined
  /** Id of the broker's connection. */
  readonly peerId: number
}

/** Result of a registration. */
export type RegisterOutcome =
  | {
      readonly status: 'registered'
      /** Whether this broker id was free before. */
      readonly isFirst: boolean
      /** Previous address of this broker id, if it was another one. */
      readonly replaced: string | undefined
      /** The master that a slave must follow. */
      readonly master: { readonly address: string; readonly haServerAddr: string } | undefined
    }
  /** Refused, because an unknown broker sent only a single topic. The broker then registers with all topics. */
  | { readonly status: 'refused' }
  /** Ignored: a broker at another address has this id and a newer state. */
  | { readonly status: 'ignored'; readonly keptAddress: string }

/** @throws MqError invalidParameter for an invalid name or address */
export function checkRegistration(registration: RegisteredBroker): void {
  checkName('cluster', registration.clusterName)
  checkName('broker', registration.brokerName)
  checkAddress(registration.brokerAddr)
  if (registration.haServerAddr !== '') checkName('HA address', registration.haServerAddr)
  if (registration.startId !== undefined) checkName('start id', registration.startId)
  if (registration.raftGroup !== undefined) checkName('Raft group', registration.raftGroup)
  if (registration.zoneName) checkName('zone', registration.zoneName)
}
