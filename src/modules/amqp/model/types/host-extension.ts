import type { Queue } from '../../../../broker/queues/model/queue.ts'
import type { QueueStatus } from '../../../../broker/queues/model/queue-counts.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { Receiver, Subscription } from '../../../../broker/queues/model/receiver.ts'
import type { Actor, ConsumerOptions } from './clients.ts'
import type { Binding, ExchangeDefinition } from './definitions.ts'
import type { Table } from './table.ts'

/** Room for the fields and the routing keys of a record, and for each byte of a head as text and in Base64. */
const OVERHEAD_BYTES = 2048
const HEAD_FACTOR = 4

/** What the record of a message needs in any of its destinations. The key can be in it twice. */
export function recordBytesMax({ bodyBytes, headAt, headEnd, key }: QueueMessage): number {
  return OVERHEAD_BYTES + HEAD_FACTOR * (headEnd - headAt + 2 * key.length) + bodyBytes
}

/** Where a message goes. It is valid only during the call that gets it. */
export interface Route {
  readonly host: string
  readonly message: QueueMessage
  /** See `MessageFormats.plain`. */
  readonly plain: QueueMessage
  readonly headers: Table
  /** False for a dead letter, and for a message that the extension forwards. */
  readonly hasPublisher: boolean
  /** For a due message: whether its publisher had the permission for its topic. */
  readonly wasPermitted: boolean
  /** Whether the extension keeps it for its `delayMs`. Then it has no queues, and its other destinations are only checked. */
  readonly isDelayed: boolean
  /**
   * Whether a crash must leave the message in topics and streams only together with the other changes of its entry in the
   * journal. That stores its body twice, so it is false for a single publish that may be repeated anyway.
   */
  readonly isAtomic: boolean
  readonly queues: readonly Queue[]
  readonly streams: readonly Queue[]
  /** The exchanges at which the extension has claimed the message. */
  readonly claims: readonly ExchangeDefinition[]
  /** The bits of `outcome.ts`. `HostExtension.store` can add some. */
  outcome: number
}

/** Destinations outside the queues of virtual hosts: topics, streams, delays and sessions. */
export interface HostExtension {
  /**
   * Called at each exchange that a message reaches, except the default one. It must change nothing.
   * @returns `also` or `instead` of the exchange's bindings, if the extension stores the message
   */
  claim(route: Route, exchange: ExchangeDefinition): 'also' | 'instead' | undefined
  /** Called for a route with streams, claims or a delay, before anything is stored. It throws to refuse the message. */
  check(route: Route, actor: Actor): void
  /** Called after `check`, and before the queues get the message, so that they can share the body of a record. */
  store(route: Route): void
  readonly mark: StoreMark
  /** Undoes each `store` of an atomic or delayed route since `mark` had this value, because a later destination has failed. */
  takeBack(mark: StoreMark): void
  /** Called when the queues have the message. */
  deliver(route: Route): void
  /** Loads what `checkBinding` must know of other brokers. It never rejects. */
  prepareBinding(host: string, binding: Binding): Promise<void> | undefined
  /** Called right before a new binding is added. It throws to refuse that. */
  checkBinding(host: string, binding: Binding, actor: Actor): void
  /** Called for each change, also in a replay, but not when the engine clears all definitions. */
  bindingChanged(host: string, binding: Binding, isAdded: boolean): void
  /** Called at the leader. */
  exchangeDeleted(host: string, exchange: ExchangeDefinition): void
  readonly streams: Streams
  readonly mover: {
    /** Moves the ready messages of a queue to a topic. @returns the result for `queue move` */
    move(queue: Queue, topic: string, countMax?: number): Promise<object>
  }
  /** Whether publishes can reach a topic of this name, at any broker group. */
  hasTopic(name: string): boolean
  /** Returns the delayed sends of a virtual host, for one request. */
  jobsOf(host: string): Jobs
}

/** A delayed send that is neither due nor cancelled. */
export interface ScheduledJob {
  readonly ticket: number
  readonly dueMs: number
  readonly delayMs: number
  readonly message: QueueMessage
}

export interface Jobs {
  /** Those that were sent before the call. A job that is stored again meanwhile can come twice. */
  all(): AsyncIterable<ScheduledJob>
  find(ticket: number): Promise<ScheduledJob | undefined>
  /** @returns false if it is too late @throws MqError outOfMemory, or if the feature level is too low */
  cancel(job: ScheduledJob, user: string): boolean
}

/** A stream is a queue of the engine that stays empty. So the engine reports its deletion. */
export interface Streams {
  /**
   * Called for a new stream, which is deleted again if this throws, and after a change of policies.
   * @param settings the arguments merged with the policies, without `x-`: `max-age`, `max-length-bytes`
   */
  configure(queue: Queue, settings: Table, isNew: boolean): void
  subscribe(queue: Queue, receiver: Receiver, options: ConsumerOptions, actor: Actor): Subscription
  statusOf(queue: Queue): QueueStatus
}

/** The state that `takeBack` restores. */
export interface StoreMark {
  readonly heldCount: number
  readonly lastTicket: number
}
