import type { FoundMessage } from '../messages/topic-scan.ts'
import type { Cluster } from './cluster.ts'
import { messageOf } from '../../base/errors.ts'
import { ClientError, clientErrorOf } from '../../client/client-error.ts'
import type { MessageExt } from '../../protocol/message/message-codec.ts'
import { PropertyName } from '../../protocol/message/message-properties.ts'
import { dlqTopicOf, retryTopicOf } from '../../protocol/model/names.ts'
import type { VerbContext } from '../verb.ts'
import { mapTogether } from './many-requests.ts'
import { type QueueReader, readersIfThere } from './queue-reader.ts'
import { statusAt } from './refused-brokers.ts'
import { copyOf, Pace, placeOf, resend } from './resend.ts'

/**
 * Where dead letters are sent: `retry` is the retry topic of their group, `origin` the topic they
 * came from, with all its groups.
 */
export const redriveTargets = ['retry', 'origin'] as const

/** Brokers return fewer if they are large. */
const LETTERS_PER_PULL = 256

const NO_ORIGIN = 'the dead letter does not contain the topic it came from. Use --target retry'

/** Selects dead letters. They must match all given fields. */
export interface LetterChoice {
  readonly group: string
  /**
   * Time at which the message became a dead letter: from `fromMs`, before `toMs`, in ms since 1970.
   */
  readonly fromMs: number | undefined
  readonly toMs: number | undefined
  /** One of the message's keys. */
  readonly key: string | undefined
  /** Unique id, or the offset id in the first topic or in the dead-letter topic. */
  readonly id: string | undefined
  readonly max: number
}

/** Results by number of dead letters. */
export interface RedriveCounts {
  /** Selected ones. */
  matched: number
  redriven: number
  /** Skipped, as they had already been sent. */
  skipped: number
  failed: number
}

interface RedriveResult {
  readonly counts: RedriveCounts
  /** Failed dead letters that the same command can never send. */
  readonly hopeless: number
}

/** Dead letters that follow each other in a queue. */
interface Letters {
  readonly messages: readonly MessageExt[]
  /** Name and address of their broker. */
  readonly broker: string
  readonly address: string
}

/** How dead letters are sent again. */
interface RedriveRules {
  readonly target: (typeof redriveTargets)[number]
  /** Dead letters per second. */
  readonly rate: number | undefined
  readonly again: boolean
}

/**
 * Returns the selected dead letters, the oldest first in each queue. Messages that become dead
 * letters meanwhile are not included.
 * @param countMax maximum number at a time
 */
export async function* lettersOf(
  context: VerbContext,
  choice: LetterChoice,
  countMax = LETTERS_PER_PULL,
): AsyncGenerator<Letters> {
  const { cluster, signal } = context
  const from = choice.fromMs === undefined ? 'begin' : { timestampMs: choice.fromMs }
  const readers = await readersIfThere(cluster, dlqTopicOf(choice.group), { from })
  const { admin } = cluster.client
  const ends = await mapTogether(readers, ({ queue }) =>
    choice.toMs === undefined ? admin.maxOffset(queue) : admin.searchOffset(queue, choice.toMs),
  )
  const all = readers.reduce((sum, { offset }, index) => sum + Math.max((ends[index] ?? 0) - offset, 0), 0)
  // without a filter, the run ends after `max` of them
  const total = (choice.key ?? choice.id) === undefined ? Math.min(all, choice.max) : all
  let [left, seen] = [choice.max, 0]
  context.progress(0, total, 'dead letters')
  for (const [index, reader] of readers.entries())
    for await (const pulled of messagesBefore(reader, ends[index] ?? 0)) {
      const selected = pulled.filter((message) => isSelected(message, choice)).slice(0, left)
      for (let at = 0; at < selected.length && !signal.aborted; at += countMax) {
        const messages = selected.slice(at, at + countMax)
        yield { messages, broker: reader.queue.brokerName, address: reader.address }
        if (!signal.aborted) context.progress(Math.min(seen + at + messages.length, total), total, 'dead letters')
      }
      if (signal.aborted) return
      left -= selected.length
      seen = left === 0 ? total : Math.min(seen + pulled.length, total)
      context.progress(seen, total, 'dead letters')
      if (left === 0) return
    }
}

/** Whether a dead letter was sent to a target before, which a redrive recognises by its copy. */
export async function isRedriven(
  cluster: Cluster,
  { message, address }: FoundMessage,
  { group, target }: { readonly group: string; readonly target: RedriveRules['target'] },
): Promise<boolean> {
  const topic = targetTopicOf(message, group, target)
  return topic !== undefined && (await copyOf(cluster, message, { address, topic })) !== undefined
}

/** Undefined if the dead letter cannot be sent there. */
export function targetTopicOf(message: MessageExt, group: string, target: RedriveRules['target']): string | undefined {
  return target === 'retry' ? retryTopicOf(group) : originTopicOf(message)
}

/**
 * Sends dead letters again, in their order. Each copy has the id of its dead letter, so that repeated
 * runs send each only once. An interrupted run can be repeated.
 * @throws ClientError when the dead letters cannot be read; those that cannot be sent are counted
 */
export async function redrive(
  context: VerbContext,
  choice: LetterChoice,
  rules: RedriveRules,
): Promise<RedriveResult> {
  const run = new Redrive(context, choice.group, rules)
  // a low rate stays even: at most a tenth of a second's letters are sent together
  const countMax = rules.rate === undefined ? undefined : Math.ceil(rules.rate / 10)
  for await (const letters of lettersOf(context, choice, countMax)) await run.send(letters)
  return run
}

/** One run of the command. */
class Redrive implements RedriveResult {
  readonly counts: RedriveCounts = { matched: 0, redriven: 0, skipped: 0, failed: 0 }
  hopeless = 0
  readonly #context: VerbContext
  readonly #group: string
  readonly #rules: RedriveRules
  readonly #pace: Pace
  /** By address: whether a broker stores the messages of a connection in their order. */
  readonly #keepsOrder = new Map<string, boolean>()

  constructor(context: VerbContext, group: string, rules: RedriveRules) {
    this.#context = context
    this.#group = group
    this.#rules = rules
    this.#pace = new Pace(context, rules.rate)
  }

  async send({ address, messages }: Letters): Promise<void> {
    const { cluster, signal } = this.#context
    const { again, target } = this.#rules
    const areDue = await mapTogether(messages, (message) =>
      this.#attempt(message, async (topic) => {
        if (signal.aborted) return false
        if (again || !(await copyOf(cluster, message, { address, topic }))) return true
        this.#count('skipped')
        return false
      }),
    )
    const due = messages.filter((_, index) => areDue[index])
    if (due.length === 0) return
    await this.#pace.step(due.length)
    // consumers of the retry topic read the message's own topic from this property
    const drop = target === 'retry' ? [] : [PropertyName.RETRY_TOPIC]
    const sendOne = (message: MessageExt): Promise<unknown> =>
      this.#attempt(message, async (topic) => {
        if (signal.aborted) return
        await resend(cluster, message, { address, topic, queueId: -1, drop })
        this.#count('redriven')
      })
    await mapTogether(due, sendOne, (await this.#isInOrder(address)) ? undefined : 1)
  }

  /** RocketMQ stores the messages of one connection in several threads. */
  async #isInOrder(address: string): Promise<boolean> {
    const isInOrder =
      this.#keepsOrder.get(address) ?? (await statusAt(this.#context.cluster, address)) !== undefined
    this.#keepsOrder.set(address, isInOrder)
    return isInOrder
  }

  /** Runs a step with the target topic of a dead letter. Counts and prints its failure. */
  async #attempt<Result>(
    message: MessageExt,
    step: (topic: string) => Promise<Result>,
  ): Promise<Result | undefined> {
    const topic = targetTopicOf(message, this.#group, this.#rules.target)
    try {
      if (topic === undefined) throw new ClientError('messageIllegal', NO_ORIGIN)
      return await step(topic)
    } catch (error) {
      this.#count('failed')
      this.hopeless += Number(clientErrorOf(error).code === 'messageIllegal')
      printFailure(this.#context, message, topic, error)
      return undefined
    }
  }

  #count(result: Exclude<keyof RedriveCounts, 'matched'>): void {
    this.counts.matched++
    this.counts[result]++
  }
}

/** The first topic of a dead letter; undefined if the message does not contain it. */
export function originTopicOf({ properties }: MessageExt): string | undefined {
  return properties.get(PropertyName.RETRY_TOPIC) ?? properties.get(PropertyName.DLQ_ORIGIN_TOPIC)
}

function printFailure(
  context: VerbContext,
  message: MessageExt,
  topic: string | undefined,
  cause: unknown,
): void {
  const id = message.properties.get(PropertyName.UNIQ_KEY) ?? placeOf(message)
  const error = messageOf(cause)
  context.print({ id, topic, error }, `Could not send ${id} to ${topic ?? 'its first topic'}: ${error}`)
}

async function* messagesBefore(reader: QueueReader, end: number): AsyncGenerator<MessageExt[]> {
  while (reader.offset < end) {
    const messages = await reader.next(LETTERS_PER_PULL)
    if (messages.length === 0) return
    yield messages.filter(({ queueOffset }) => queueOffset < end)
  }
}

/** Whether a dead letter matches all fields of a choice. */
export function isSelected(
  message: MessageExt,
  { fromMs = 0, toMs = Number.POSITIVE_INFINITY, key, id }: LetterChoice,
): boolean {
  const { properties, storeTimestamp } = message
  if (storeTimestamp < fromMs || storeTimestamp >= toMs) return false
  if (key !== undefined && !properties.get(PropertyName.KEYS)?.split(' ').includes(key)) return false
  const ids = [
    properties.get(PropertyName.UNIQ_KEY),
    properties.get(PropertyName.ORIGIN_MESSAGE_ID),
    placeOf(message),
  ]
  return id === undefined || ids.includes(id)
}
