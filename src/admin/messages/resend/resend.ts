import { ClientError } from '../../../client/client-error.ts'
import { findUnsearchedRemark } from '../../../protocol/body/unsearched.ts'
import { RequestCode } from '../../../protocol/frame/request-code.ts'
import { formerIdsOf } from '../../../protocol/message/import-mark.ts'
import { decodeMessages, type MessageExt } from '../../../protocol/message/message-codec.ts'
import {
  COPIED_FROM,
  COPIED_TIMES,
  type CopyTarget,
  copyFields,
  UNCONFIRMED_CODES,
} from '../../../protocol/message/message-copy.ts'
import { offsetMessageIdText } from '../../../protocol/message/message-id.ts'
import { PropertyName } from '../../../protocol/message/message-properties.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import { pause, type VerbContext } from '../../verb.ts'

/** Returns a message's offset id: its broker address and log offset. */
export function offsetIdOf({ storeHost, commitLogOffset }: MessageExt): string {
  return offsetMessageIdText({ host: storeHost, offset: commitLogOffset })
}

/** The message id that consumers see. A Kafka record has no unique id, so it and its copies use its offset id. */
export function idOf(message: MessageExt): string {
  return message.properties.get(PropertyName.UNIQ_KEY) ?? offsetIdOf(message)
}

/** Returns a message's offset ids: its own and, for an imported dead letter, those from its earlier clusters. */
export function offsetIdsOf(message: MessageExt): string[] {
  return [offsetIdOf(message), ...formerIdsOf(message, (name) => message.properties.get(name))]
}

/**
 * Sends a copy of a message to a topic of the same broker.
 * @param auditName names the message in the audit log, which then has an entry for it alone
 * @throws ClientError when the message is not stored
 */
export async function resend(
  cluster: Cluster,
  message: MessageExt,
  { address, drop, set = [], ...target }: CopyTarget & { readonly address: string },
  auditName?: string,
): Promise<void> {
  const times = Number(message.properties.get(COPIED_TIMES) ?? 0) + 1
  const id = message.properties.has(PropertyName.UNIQ_KEY)
    ? []
    : [[PropertyName.UNIQ_KEY, idOf(message)] as const]
  const fields = copyFields(message, {
    ...target,
    drop: [...drop, COPIED_FROM, COPIED_TIMES],
    set: [...id, ...set, [COPIED_FROM, offsetIdOf(message)], [COPIED_TIMES, String(times)]],
  })
  try {
    await cluster.broker(address, RequestCode.SEND_MESSAGE, { ...fields, copyOf: auditName }, message.body)
  } catch (error) {
    if (!(error instanceof ClientError) || !UNCONFIRMED_CODES.includes(error.responseCode ?? 0)) throw error
  }
}

interface SearchLocation {
  readonly address: string
  readonly topic: string
  /** For a pop retry topic: the consumer group whose permissions apply. */
  readonly group?: string | undefined
}

/** Finds the copy of a message in a topic, by the unique id that both have. */
export async function findCopy(
  cluster: Cluster,
  message: MessageExt,
  place: SearchLocation,
): Promise<MessageExt | undefined> {
  const there = await findWithSameId(cluster, message, place)
  return there.find((each) => isCopyOf(each, message))
}

export function isCopyOf({ properties }: MessageExt, message: MessageExt): boolean {
  return offsetIdsOf(message).includes(properties.get(COPIED_FROM) ?? '')
}

/** Finds a topic's messages with the same id. @throws ClientError if part of the tiered storage cannot be searched */
export async function findWithSameId(
  cluster: Pick<Cluster, 'broker'>,
  message: MessageExt,
  place: SearchLocation,
): Promise<MessageExt[]> {
  let found: MessageExt[] = []
  for (let endMs = Number.MAX_SAFE_INTEGER; ; ) {
    const { messages, remark } = await searchByIdUpToTime(cluster, message, place, endMs)
    const known = new Set(found.map(({ commitLogOffset }) => commitLogOffset))
    found = [...messages.filter(({ commitLogOffset }) => !known.has(commitLogOffset)), ...found]
    const gap = findUnsearchedRemark(remark)
    if (!gap) return found
    if (gap.untilMs >= endMs)
      throw new ClientError(
        'notSupported',
        `it is unknown whether ${place.topic} has a copy: too many segments in the bucket have the same time`,
      )
    endMs = gap.untilMs
  }
}

async function searchByIdUpToTime(
  cluster: Pick<Cluster, 'broker'>,
  message: MessageExt,
  { address, group, topic }: SearchLocation,
  endMs: number,
): Promise<{ messages: MessageExt[]; remark: string | undefined }> {
  const fields = {
    topic,
    consumerGroup: group,
    key: idOf(message),
    maxNum: 32,
    beginTimestamp: 0,
    endTimestamp: endMs,
    _UNIQUE_KEY_QUERY: true,
  }
  try {
    const { body, remark } = await cluster.broker(address, RequestCode.QUERY_MESSAGE, fields)
    return { messages: decodeMessages(body), remark }
  } catch (error) {
    if (error instanceof ClientError && error.code === 'notFound')
      return { messages: [], remark: error.message }
    throw error
  }
}

/** Limits the number of steps per second. */
export class StepRateLimiter {
  readonly #context: VerbContext
  readonly #perSecond: number | undefined
  #startMs = Number.NaN
  #steps = 0

  /** @param perSecond undefined: no limit */
  constructor(context: VerbContext, perSecond: number | undefined) {
    this.#context = context
    this.#perSecond = perSecond
  }

  /** Waits until the next `count` steps are allowed. */
  async step(count = 1): Promise<void> {
    if (this.#perSecond === undefined) return
    const nowMs = this.#context.clock.monoMs()
    if (Number.isNaN(this.#startMs)) this.#startMs = nowMs
    const waitMs = this.#startMs + (this.#steps * 1000) / this.#perSecond - nowMs
    this.#steps += count
    if (waitMs > 0) await pause(this.#context, waitMs)
  }
}
