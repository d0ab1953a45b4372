import type { NamedPort } from '../../modules/contract/protocol.ts'
import type { Config } from '../config/settings.ts'

/** What a broker sends to its supervisor. `failure` is the reason why it cannot start. */
export type BrokerMessage =
  | BrokerStarted
  | BrokerState
  | { readonly failure: string }
  | { readonly isJoined: true }

/** What changes at a running broker when members come and go. */
export interface BrokerUpdate {
  readonly settings: Partial<Config>
  /** See `Siblings`. */
  readonly siblingPorts: readonly number[]
  /** See `Listeners.listenAlso`. */
  readonly morePorts: Readonly<Record<string, readonly NamedPort[]>>
  /** See `Listeners.laterPorts`. */
  readonly laterPorts: Readonly<Record<string, number | string>>
}

/** Sent after the start. */
export interface BrokerStarted {
  /** `host:port` for clients, by protocol. Empty for one that is off. */
  readonly addresses: Readonly<Record<string, string>>
}

/** Question of the supervisor whether clients can use the broker. The answer is a `BrokerState`. */
export const BROKER_QUESTION = 'usable?'

export interface BrokerState {
  /** Why clients cannot use it. Empty if they can. */
  readonly problem: string
  /** Whether it is a master, or the leader of its group. */
  readonly isLeader: boolean
  /** Whether it waits for the catalogue, or registers its topics after that. */
  readonly isWaiting?: boolean
  /** What its process has used, for `ternmq bench --capacity`. Only in answers. */
  readonly usage?: { readonly cpuUs: number; readonly residentBytes: number }
}

/** Why clients cannot use a process that is not ready yet, or not any more. */
export const STARTING = 'starting or stopping'

/** Why clients cannot use a broker that opens its store. */
export const RECOVERING = 'recovering the store'
