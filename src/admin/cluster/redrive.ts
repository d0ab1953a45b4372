import { messageOf } from '../../base/errors.ts'
import { ClientError, clientErrorOf } from '../../client/client-error.ts'
import type { MessageExt } from '../../protocol/message/message-codec.ts'
import { PropertyName } from '../../protocol/message/message-properties.ts'
import { dlqTopicOf, retryTopicOf } from '../../protocol/model/names.ts'
import type { VerbContext } from '../verb.ts'
import { type QueueReader, readersIfThere } from './queue-reader.ts'
import { copyOf, Pace, placeOf, resend } from './resend.ts'

/**
 * Where dead letters are sent: `retry` is the retry topic of their group, `origin` the topic they
 * came from, with all its groups.
 */
export const redriveTargets = ['retry', 'origin'] as const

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

/** A dead letter with its broker. */
interface Letter {
  readonly message: MessageExt
  /** Address of the broker. */
  readonly address: string
}

/**
 * Returns the selected dead letters, the oldest first in each queue. Messages that become dead
 * letters meanwhile are not included.
 */
export async function* lettersOf(context: VerbContext, choice: LetterChoice): AsyncGenerator<Letter> {
  const { cluster, signal } = context
  const from = choice.fromMs === undefined ? 'begin' : { timestampMs: choice.fromMs }
  const readers = await readersIfThere(cluster, dlqTopicOf(choice.group), { from })
  const ends = await Promise.all(readers.map(({ queue }) => cluster.client.admin.maxOffset(queue)))
  const total = readers.reduce((sum, { offset }, index) => sum + Math.max((ends[index] ?? 0) - offset, 0), 0)
  let [count, seen] = [0, 0]
  for (const [index, reader] of readers.entries()) {
    for await (const message of messagesBefore(reader, ends[index] ?? 0)) {
      if (signal.aborted || count >= choice.max) return
      context.progress(++seen, total, 'dead letters')
      if (!isSelected(message, choice)) continue
      count++
      yield { message, address: reader.address }
    }
  }
}

/**
 * Sends dead letters again. Each copy has the id of its dead letter, so that repeated runs send
 * each only once. An interrupted run can be repeated.
 * @throws ClientError when the dead letters cannot be read; those that cannot be sent are counted
 */
export async function redrive(
  context: VerbContext,
  choice: LetterChoice,
  how: {
    readonly target: (typeof redriveTargets)[number]
    readonly rate: number | undefined
    readonly again: boolean
  },
): Promise<RedriveResult> {
  const counts = { matched: 0, redriven: 0, skipped: 0, failed: 0 }
  let hopeless = 0
  const pace = new Pace(context, how.rate)
  for await (const { message, address } of lettersOf(context, choice)) {
    counts.matched++
    const topic = how.target === 'retry' ? retryTopicOf(choice.group) : originTopicOf(message)
    try {
      if (topic === undefined) throw new ClientError('messageIllegal', NO_ORIGIN)
      if (!how.again && (await copyOf(context.cluster, message, { address, topic }))) counts.skipped++
      else {
        await pace.step()
        // consumers of the retry topic read the message's own topic from this property
        const drop = how.target === 'retry' ? [] : [PropertyName.RETRY_TOPIC]
        await resend(context.cluster, message, { address, topic, queueId: -1, drop })
        counts.redriven++
      }
    } catch (error) {
      counts.failed++
      hopeless += Number(clientErrorOf(error).code === 'messageIllegal')
      printFailure(context, message, topic, error)
    }
  }
  return { counts, hopeless }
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

async function* messagesBefore(reader: QueueReader, end: number): AsyncGenerator<MessageExt> {
  while (reader.offset < end) {
    const messages = await reader.next()
    if (messages.length === 0) return
    for (const message of messages) if (message.queueOffset < end) yield message
  }
}

function isSelected(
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
