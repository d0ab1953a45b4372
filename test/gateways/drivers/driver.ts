import { RealNet } from '#ternmq/base/host/real/real-net.ts'
import type { Connection, Net } from '#ternmq/base/host.ts'
import { endpointOf } from '#ternmq/base/written/address.ts'
import type { Credentials } from '#ternmq/protocol/frame/signature.ts'
import { FaultLog } from '../../harness/test-system.ts'

/** Lets the contract suite use one protocol. */
export interface Driver {
  readonly protocol: string
  /** The protocol whose port it uses, if that is another one. */
  readonly port?: string
  /** Whether its clients create and consume queues instead of topics, and so have no groups. Default: false. */
  readonly usesQueues?: boolean
  /** The codes of the protocol's refusals. `CLOSED` if it closes the connection instead. */
  readonly codes: Readonly<Record<'noPermission' | 'deletedUser' | 'quota', number | string>>
  /** The name of `Client.createTopic` in the audit log, and whether a success gets an entry. */
  readonly creation?: { readonly request: string; readonly isChange: boolean }
  /** @param address `ip:port` */
  connect(address: string, user?: Credentials): Promise<Client>
}

/** One connection, for topics with one queue. It repeats no request, and its methods reject with `Refused`. */
export interface Client {
  /** Missing if clients create nothing. */
  createTopic?(topic: string): Promise<void>
  /** @param waitMs for a protocol whose sends wait for their quota. Default: `WAIT_MS` */
  send(topic: string, text: string, waitMs?: number): Promise<void>
  /** Waits for the first message that the group has not acknowledged. */
  receive(group: string, topic: string): Promise<{ readonly text: string; ack(): Promise<void> }>
  close(): Promise<void>
}

export const CLOSED = 'closed'

/** How long a request may wait at the broker. */
export const WAIT_MS = 15_000

export class Refused extends Error {
  readonly code: number | string

  constructor(code: number | string | undefined, reason: unknown = '') {
    super(`refused with ${code}: ${reason}`)
    this.code = code ?? CLOSED
  }
}

/** For a request that has ended without a response. */
export function closed(error: unknown): never {
  throw new Refused(CLOSED, error)
}

export function dial(address: string, net: Net = new RealNet(new FaultLog())): Promise<Connection> {
  return net.connect(endpointOf(address), WAIT_MS)
}
