import type { VhostLogin } from '../../../../access/vhost-login.ts'
import type { Queue } from '../../../../broker/queues/model/queue.ts'
import type { QueueStatus } from '../../../../broker/queues/model/queue-counts.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { Receiver, Subscription } from '../../../../broker/queues/model/receiver.ts'
import type { Actor, ConsumerOptions } from './clients.ts'
import type { Binding, ExchangeDefinition } from './definitions.ts'
import type { Table } from './table.ts'

/** The allowance for a record's fixed fields and keys. `HEAD_FACTOR` covers properties stored as text and Base64. */
const OVERHEAD_BYTES = 2048
const HEAD_FACTOR = 4

/** An upper bound for a message's record size in any destination. The routing key can be stored twice. */
export function recordBytesMax({ bodyBytes, headAt, headEnd, key }: QueueMessage): number {
  return OVERHEAD_BYTES + HEAD_FACTOR * (headEnd - headAt + 2 * key.length) + bodyBytes
}

/** A message with its destinations. It is valid only during the call that receives it. */
export interface Route {
  readonly host: string
  readonly message: QueueMessage
  /** The message in the AMQP 0-9-1 format, converted if necessary. */
  readonly plain: QueueMessage
  readonly headers: Table
  /** Whether a client has just published the message. False for dead letters and forwarded messages. */
  readonly hasPublisher: boolean
  /** The login of the client that has just published the message. */
  readonly login: VhostLogin | undefined
  /** Set by `VhostExtension.claim` if the message goes on without its topic, for which the client lacks a grant. */
  bypassesTopic: boolean
  /** For a delayed message that is now due: whether its publisher was allowed to write to its topic. */
  readonly wasPermitted: boolean
  /** Whether the message waits for its `delayMs`. It then goes to no queue yet; other destinations are only checked. */
  readonly isDelayed: boolean
  /**
   * Whether writes to topics and streams must be crash-atomic with the rest of the journal entry. That stores the body
   * twice, so it is false for a single publish, which a client may repeat anyway.
   */
  readonly isAtomic: boolean
  readonly queues: readonly Queue[]
  readonly streams: readonly Queue[]
  /** The exchanges at which the `VhostExtension` also takes the message, for a topic, a delay or MQTT sessions. */
  readonly claims: readonly ExchangeDefinition[]
  /** The publish outcome flags (`outcome.ts`). `VhostExtension.store` can add some. */
  outcome: number
}

/** Whether a user has a Deny for the messages with a routing key. */
export type DenialTest = (key: string) => boolean

/** Connects virtual hosts to destinations other than queues: topics, streams, delays and MQTT sessions. */
export interface VhostExtension {
  /**
   * Asks whether the extension wants a message at an exchange (not the default one). It must store nothing.
   * @returns `also` or `instead` of the exchange's bindings; undefined if it does not want the message
   */
  claim(route: Route, exchange: ExchangeDefinition): 'also' | 'instead' | undefined
  /** Validates a route with streams, claims or a delay before anything is stored. Throws to refuse the message. */
  check(route: Route, actor: Actor): void
  /** Stores the message. Called after `check` and before the queues get it, so that they can share the stored body. */
  store(route: Route): void
  readonly mark: Savepoint
  /** Undoes the stores of atomic or delayed messages since a savepoint. Called if a later destination fails. */
  rollBackTo(mark: Savepoint): void
  /** Delivers the message to MQTT sessions. Called after the queues have got it. */
  deliver(route: Route): void
  /** Loads what `checkBinding` needs to know about other brokers. It never rejects. */
  prepareBinding(host: string, binding: Binding): Promise<void> | undefined
  /** Called right before a binding is added. Throws to refuse the binding. */
  checkBinding(host: string, binding: Binding, actor: Actor): void
  /** Called when a client adds a binding that exists. */
  bindingRepeated(host: string, binding: Binding, actor: Actor): void
  /** Whether a binding of `amq.topic` gets no records of the topic that it names. */
  isBarred(binding: Binding): boolean
  /** Called for each added or removed binding, also in a journal replay, but not when all definitions are reset. */
  bindingChanged(host: string, binding: Binding, isAdded: boolean): void
  /** Called on the leader when an exchange is deleted. */
  exchangeDeleted(host: string, exchange: ExchangeDefinition): void
  readonly streams: Streams
  readonly mover: {
    /** Moves the ready messages of a queue to a topic. @returns the result for `queue move` */
    move(queue: Queue, topic: string, countMax?: number, accepts?: Receiver['accepts']): Promise<object>
  }
  /** Whether a publish can reach a topic with this name, on any broker group. */
  hasTopic(name: string): boolean
  /** Whether a client that lacks the permission for a topic may use its name in `amq.topic` all the same. */
  bypassesTopic(login: VhostLogin, topic: string, action: 'Pub' | 'Sub'): boolean
  /** Returns the test for the keys of `amq.topic`. It is the same function until the user's rights change. */
  denialTestFor(login: VhostLogin, action: 'read' | 'write'): DenialTest | undefined
  /** Returns access to a virtual host's delayed sends, for use in one request. */
  jobsOf(host: string): Jobs
}

/** A delayed send that is neither due nor cancelled. */
export interface ScheduledJob {
  readonly ticket: number
  readonly dueMs: number
  readonly delayMs: number
  /** Whether the message will be stored in the topic that its key names. */
  readonly mayReachTopic: boolean
  readonly message: QueueMessage
}

export interface Jobs {
  /** Yields the delayed sends made before this call. One whose timer is rewritten meanwhile can appear twice. */
  all(): AsyncIterable<ScheduledJob>
  find(ticket: number): Promise<ScheduledJob | undefined>
  /**
   * Cancels a job. @returns false if it is already due @throws MqError outOfMemory, or if the feature level is too low
   */
  cancel(job: ScheduledJob, user: string): boolean
}

/** Implements stream queues. Each stream also has an empty placeholder queue in the queue engine. */
export interface Streams {
  /**
   * Called for a new stream, which is deleted again if this throws, and after a policy change.
   * @param settings the arguments merged with the policies, without `x-`: `max-age`, `max-length-bytes`
   */
  configure(queue: Queue, settings: Table, isNew: boolean): void
  subscribe(queue: Queue, receiver: Receiver, options: ConsumerOptions, actor: Actor): Subscription
  statusOf(queue: Queue): QueueStatus
  /** Returns the name of a stream's topic. Undefined if that is public, and so counts as a topic in the tools. */
  privateTopicOf(queue: Queue): string | undefined
}

/** The savepoint that `rollBackTo` restores. */
export interface Savepoint {
  readonly heldCount: number
  readonly lastTicket: number
}
