import { type AllocateStrategy, allocateAveragely } from '../../protocol/model/allocate-queues.ts'
import {
  booleanRule,
  callback,
  count,
  finiteCount,
  milliseconds,
  objectRuleOf,
  oneOf,
  type RulesOf,
  required,
  text,
  textOrTexts,
} from '../checks.ts'
import { FILTER_RULE, type Filter, START_RULE, type StartFrom } from '../pull/subscription.ts'

/** Options of a consumer: its group, topics, start and limits. */
export interface ConsumerOptions {
  /** Consumer group. Its clients share the messages, and must have the same topics and filters. */
  readonly group: string
  /** One topic or several. `subscribe` adds more. */
  readonly topic?: string | readonly string[]
  /** Selects messages: tags separated by `||`, or an `sql` template. Default: all messages. */
  readonly filter?: Filter
  /**
   * `cluster`: each message goes to one client of the group. `broadcast`: each client receives all
   * messages; failed ones are not retried unless `ordered`. Default: `cluster`.
   */
  readonly mode?: 'cluster' | 'broadcast'
  /** Handles the messages of a queue one at a time, in order, on one client of the group. Default: false. */
  readonly ordered?: boolean
  /**
   * Where a group starts in a queue without a committed offset: `earliest`, `latest`, or a time as
   * a Date or milliseconds since 1970. Default: `latest`.
   */
  readonly from?: StartFrom
  /** Maximum number of handlers that run at the same time. Default: 20. */
  readonly concurrency?: number
  /**
   * Assigns queues to the clients of a group, which must all use the same strategy. Default:
   * `allocateAveragely`, in contiguous blocks.
   */
  readonly strategy?: AllocateStrategy
  /**
   * How often a failed message is retried before it goes to the dead-letter queue. Default: 16, or
   * unlimited if `ordered`.
   */
  readonly retriesMax?: number
  /** Pause before an ordered queue retries its failed message, in milliseconds. Default: 1000. */
  readonly suspendMs?: number
  /**
   * Time limit of a handler, in milliseconds. Its signal aborts, and its message is retried.
   * Default: 15 minutes (900000).
   */
  readonly handlerTimeoutMs?: number
  /**
   * Whether messages of `pull` and `for await` stay open until `ack`. Otherwise fetching the next
   * ones acknowledges them. Default: false.
   */
  readonly manualAck?: boolean
  /** File for the offsets of a `broadcast` consumer. Default: none, each start begins at `from`. */
  readonly offsetsFile?: string
  /**
   * Pulling from a queue pauses at this many unsettled messages (`countMax`), at this many bytes
   * (`bytesMax`), or when the first and last of them are this many offsets apart (`spanMax`, not if
   * `ordered`). Defaults: 1000, 100 MiB, 2000.
   */
  readonly flow?: { readonly countMax?: number; readonly bytesMax?: number; readonly spanMax?: number }
  /** Maximum number of messages per pull. Brokers limit it too, to 32 by default. Default: 32. */
  readonly pullBatchMax?: number
  /** How long a broker holds a pull request while the queue has no new messages, in milliseconds. Default: 15000. */
  readonly pullSuspendMs?: number
  /** How long `close` waits for running handlers, in milliseconds. Default: 10000. */
  readonly drainMs?: number
}

const flowRules: RulesOf<NonNullable<ConsumerOptions['flow']>> = {
  countMax: count(1),
  bytesMax: count(1),
  spanMax: count(1),
}

export const CONSUMER_RULES: RulesOf<ConsumerOptions> = {
  group: required(text),
  topic: textOrTexts,
  filter: FILTER_RULE,
  mode: oneOf('cluster', 'broadcast'),
  ordered: booleanRule,
  from: START_RULE,
  concurrency: count(1),
  strategy: callback,
  retriesMax: count(0),
  suspendMs: milliseconds,
  handlerTimeoutMs: milliseconds,
  manualAck: booleanRule,
  offsetsFile: text,
  flow: objectRuleOf(flowRules),
  pullBatchMax: finiteCount(1),
  pullSuspendMs: finiteCount(0),
  drainMs: milliseconds,
}

/** Default values of `ConsumerOptions`. */
export const CONSUMER_DEFAULTS = {
  concurrency: 20,
  strategy: allocateAveragely as AllocateStrategy,
  suspendMs: 1000,
  handlerTimeoutMs: 15 * 60_000,
  pullBatchMax: 32,
  pullSuspendMs: 15_000,
  drainMs: 10_000,
  flow: { countMax: 1000, bytesMax: 100 * 1024 * 1024, spanMax: 2000 },
} as const
