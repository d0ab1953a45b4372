import type { NamedPort } from '../../modules/contract/protocol.ts'
import type { Config } from '../config/settings.ts'

/** What a broker sends to its supervisor. `failure` is the reason why it cannot start. */
export type MessageToSupervisor =
  | BrokerStarted
  | BrokerState
  | { readonly failure: string }
  | { readonly isJoined: true }

/** The update that the supervisor sends to a running broker when brokers are added or removed. */
export interface BrokerUpdate {
  readonly settings: Partial<Config>
  /** The ports of the processes under this supervisor, which need no TLS among each other. */
  readonly siblingPorts: readonly number[]
  /** Client ports to take over from a broker that has left this machine, by the name of their setting. */
  readonly morePorts: Readonly<Record<string, readonly NamedPort[]>>
  /** The port settings that take effect once the catalogue's feature level lets every group serve all protocols. */
  readonly laterPorts: Readonly<Record<string, number | string>>
}

/** The message that a broker sends to its supervisor once it has started. */
export interface BrokerStarted {
  /** The `host:port` for clients, by protocol. Empty for a protocol that is off. */
  readonly addresses: Readonly<Record<string, string>>
}

/** The supervisor's readiness query to a broker process, which answers with a `BrokerState`. */
export const READINESS_QUERY = 'usable?'

export interface BrokerState {
  /** Why the broker is not ready for clients. Empty if it is ready. */
  readonly problem: string
  /** Why the broker has not caught up with its group. Undefined if it has. */
  readonly catchUpProblem?: string | undefined
  /** Whether the broker is a master, or the leader of its Raft group. */
  readonly isLeader: boolean
  /** Whether no NameServer has the broker in its current role. False if none is set. */
  readonly isUnregistered?: boolean
  /** Whether the broker is still waiting for the catalogue, or registering its topics afterwards. */
  readonly isWaiting?: boolean
  /** The process's CPU and memory use, for `ternmq bench --capacity`. Only in answers to `READINESS_QUERY`. */
  readonly usage?: { readonly cpuUs: number; readonly residentBytes: number }
}

/** The not-ready reason of a process that is starting or stopping. */
export const STARTING_REASON = 'starting or stopping'

/** The not-ready reason of a broker that is recovering its store. */
export const RECOVERING_REASON = 'recovering the store'
