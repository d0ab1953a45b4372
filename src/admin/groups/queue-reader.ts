import { ClientError } from '../../client/client-error.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import { decodeMessages, type MessageExt } from '../../protocol/message/message-codec.ts'
import { PullSysFlag } from '../../protocol/message/sys-flag.ts'
import type { MessageQueue } from '../../protocol/model/message-queue.ts'
import { SystemGroup } from '../../protocol/model/names.ts'
import { isLogicalQueue } from '../../protocol/model/queue-mapping.ts'
import { type Cluster, isMaster, isUnreachableError } from '../cluster/cluster.ts'
import { mapConcurrently } from '../cluster/many-requests.ts'

interface ReadStart {
  readonly queue: MessageQueue
  readonly offset: number
  readonly isSlave?: boolean
  /** The consumer group to pull as. Default: the admin tools' own group. */
  readonly group?: string
}

/** Reads messages of a queue, and commits no offsets. */
export class QueueReader {
  readonly queue: MessageQueue
  /** Offset of the next message. */
  offset: number
  /** The broker's address. `Failover` updates it after a leader change. */
  address: string
  readonly #cluster: Cluster
  readonly #isSlave: boolean
  readonly #group: string

  constructor(
    cluster: Cluster,
    address: string,
    { queue, offset, isSlave = false, group = SystemGroup.TOOLS_CONSUMER }: ReadStart,
  ) {
    this.#cluster = cluster
    this.#isSlave = isSlave
    this.#group = group
    this.address = address
    this.queue = queue
    this.offset = offset
  }

  /** Returns the next messages, or none at the end of the queue. Expired and damaged messages are skipped. */
  async next(countMax = 32): Promise<MessageExt[]> {
    for (;;) {
      const from = this.offset
      const messages = await this.#pull(countMax)
      if (messages.length > 0 || this.offset === from) return messages
    }
  }

  async #pull(countMax: number): Promise<MessageExt[]> {
    const { topic, queueId } = this.queue
    try {
      const { body, extFields } = await this.#cluster.broker(this.address, RequestCode.PULL_MESSAGE, {
        consumerGroup: this.#group,
        topic,
        queueId,
        queueOffset: this.offset,
        maxMsgNums: countMax,
        sysFlag: PullSysFlag.SUBSCRIPTION,
        commitOffset: 0,
        suspendTimeoutMillis: 0,
        subscription: '*',
        subVersion: 0,
        expressionType: 'TAG',
        lo: isLogicalQueue(this.queue),
      })
      this.#skipToNextOffset(extFields)
      const messages = decodeMessages(body, () => undefined)
      if (!isLogicalQueue(this.queue)) return messages
      const delta = Number(extFields.offsetDelta ?? 0)
      return messages.map((message) => ({ ...message, queueId, queueOffset: message.queueOffset + delta }))
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
      if (this.#isSlave && error.code === 'busy') throw this.#slaveReadDisabledError(error)
      if (error.responseCode === ResponseCode.PULL_NOT_FOUND) return []
      if (error.responseCode === ResponseCode.PULL_RETRY_IMMEDIATELY) {
        this.#skipToNextOffset(error.fields)
        return []
      }
      if (error.responseCode !== ResponseCode.PULL_OFFSET_MOVED) throw error
      return this.#restartAtOldest(countMax)
    }
  }

  #slaveReadDisabledError(cause: ClientError): ClientError {
    const text =
      `${this.queue.brokerName} has no running master, and its slave ${this.address} lets nobody read messages, because slaveReadEnable is off. ` +
      `Start the master, or run: ternmq broker set slaveReadEnable true --broker ${this.address}`
    // Set a response code, so that the cause is not printed: RocketMQ's "system busy" would sound temporary.
    return new ClientError('refused', text, { cause, responseCode: ResponseCode.SYSTEM_BUSY })
  }

  #skipToNextOffset(fields: Readonly<Record<string, string>> | undefined): void {
    const next = Number(fields?.nextBeginOffset)
    this.offset = Number.isSafeInteger(next) ? Math.max(next, this.offset) : this.offset + 1
  }

  async #restartAtOldest(countMax: number): Promise<MessageExt[]> {
    const minOffset = await this.#cluster.client.admin.minOffset(this.queue)
    if (minOffset <= this.offset) return []
    this.offset = minOffset
    return this.#pull(countMax)
  }
}

/** Tracks the brokers that do not respond, so that a command skips them, and warns once about each. */
export class UnresponsiveBrokers {
  readonly #warn: (text: string) => void
  readonly #addresses = new Set<string>()

  constructor(warn: (text: string) => void) {
    this.#warn = warn
  }

  /** Runs a request. Returns undefined if the broker does not respond now, or failed to respond earlier. */
  async ask<Result>(address: string, request: () => Promise<Result>): Promise<Result | undefined> {
    try {
      return this.#addresses.has(address) ? undefined : await request()
    } catch (error) {
      if (!isUnreachableError(error)) throw error
      if (!this.#addresses.has(address))
        this.#warn(`the messages of ${address} are left out: ${error.message}`)
      this.#addresses.add(address)
      return undefined
    }
  }
}

/** Selects the queues to read, and where to start in them. */
interface ReadSelection {
  readonly broker?: string | undefined
  readonly queueId?: number | undefined
  readonly from: { readonly timestampMs: number } | { readonly offset: number } | 'begin' | 'end'
  /** Returns a queue's own start offset, which overrides `from`. */
  readonly positionOf?: ((queue: MessageQueue) => number | undefined) | undefined
  readonly silent?: UnresponsiveBrokers | undefined
}

/** Creates readers for a topic's queues. Returns none if the topic does not exist yet. */
export async function readersIfTopicExists(
  cluster: Cluster,
  topic: string,
  where: ReadSelection,
): Promise<QueueReader[]> {
  try {
    return await readersOf(cluster, topic, where)
  } catch (error) {
    if (error instanceof ClientError && error.code === 'topicNotExist') return []
    throw error
  }
}

/** Creates readers for all queues of a topic, or for one. */
export async function readersOf(
  cluster: Cluster,
  topic: string,
  where: ReadSelection,
): Promise<QueueReader[]> {
  const { admin } = cluster.client
  const brokers = new Map(
    (await cluster.readableBrokersOf(topic)).map((broker) => [broker.brokerName, broker]),
  )
  const nameOf = await cluster.brokerNames(topic)
  const queues = (await admin.queues(topic)).filter(
    (queue) =>
      (where.queueId === undefined || where.queueId === queue.queueId) &&
      (where.broker === undefined ||
        [queue.brokerName, nameOf(queue), brokers.get(nameOf(queue))?.address].includes(where.broker)),
  )
  if (queues.length === 0) {
    const queue = where.queueId === undefined ? 'queues' : `queue ${where.queueId}`
    const broker = where.broker === undefined ? '' : ` on broker ${where.broker}`
    throw new ClientError(
      'notFound',
      `topic ${topic} has no ${queue}${broker}. ternmq topic status ${topic} lists its queues`,
    )
  }
  const readers = await mapConcurrently(queues, async (queue) => {
    const broker = brokers.get(nameOf(queue))
    if (!broker) return []
    const ask = (): Promise<number> => offsetOf(cluster, queue, where.from)
    const offset = where.positionOf?.(queue) ?? (await (where.silent?.ask(broker.address, ask) ?? ask()))
    if (offset === undefined) return []
    return [new QueueReader(cluster, broker.address, { queue, offset, isSlave: !isMaster(broker) })]
  })
  return readers.flat()
}

async function offsetOf(cluster: Cluster, queue: MessageQueue, from: ReadSelection['from']): Promise<number> {
  const { admin } = cluster.client
  if (from === 'begin') return admin.minOffset(queue)
  if (from === 'end') return admin.maxOffset(queue)
  return 'offset' in from ? from.offset : admin.searchOffset(queue, from.timestampMs)
}
