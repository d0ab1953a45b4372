import { MqError, messageOf } from '../../../../base/errors.ts'
import type { Clock, Connection } from '../../../../base/host.ts'
import { BATCH_COUNT_MAX, type StoredBatch } from './message-batch.ts'
import { SourceConnection, type SourceLogin } from './source-connection.ts'

/** The size limit of a batch. A larger message is sent alone. */
const BATCH_BYTES = 4 * 1024 * 1024

/** How long to wait for a message before recounting the queue, and before retrying a busy target. */
const PAUSE_MS = 200

/** The holding queue must drop nothing: it is classic (no delivery limit), and rejects publishes when full. */
const HOLDING_QUEUE_ARGUMENTS = { 'x-queue-type': 'classic', 'x-overflow': 'reject-publish' }

/** The prefetch if a holding queue is used. It is small, because all prefetched messages must fit in memory. */
const HOLDING_QUEUE_PREFETCH = 32

type Store = (batch: Buffer) => Promise<StoredBatch>

interface QueueMoverParts extends SourceLogin {
  readonly clock: Clock
  /** Stops the move after the messages in flight. */
  readonly signal: AbortSignal
  connect(): Promise<Connection>
}

/** Moves the messages of a RabbitMQ virtual host to TernMQ. Acknowledges each only after TernMQ has synced it. */
export class QueueMover {
  readonly #parts: QueueMoverParts
  #source: SourceConnection | undefined

  constructor(parts: QueueMoverParts) {
    this.#parts = parts
  }

  /**
   * Moves about as many messages as the queue has now, so that the move ends even if publishers continue.
   * @param store first gets an empty batch, before anything is consumed
   * @param shelter a holding queue in RabbitMQ for unstored messages that a requeue could drop
   * @returns the number of messages left in the queue
   * @throws MqError. The next call reconnects
   */
  async move(queue: string, store: Store, shelter?: string): Promise<number> {
    try {
      const source = this.#source ?? (await this.#open())
      const count = await readyIn(source, queue, 0)
      const prefetchCount = shelter === undefined ? BATCH_COUNT_MAX : HOLDING_QUEUE_PREFETCH
      await source.call('basic.qos', { prefetchCount }, 'basic.qos-ok')
      if (shelter !== undefined) await this.#drainHoldingQueue(source, shelter, store)
      if (count === 0 || this.#parts.signal.aborted) return count
      // Probe the target first. If it refuses everything, redeliveries would count towards the delivery limit.
      const { refusal } = await store(Buffer.alloc(0))
      if (refusal !== undefined) throw new MqError('refused', refusal)
      if (shelter !== undefined) await source.checkPublishing()
      await this.#drain(source, { count, queue, store }).catch(async (error: unknown) => {
        if (shelter === undefined) throw error
        await fillHoldingQueue(source, shelter)
        throw holdingQueueError(error, shelter)
      })
      return await readyIn(source, queue, 1)
    } catch (error) {
      await this.close()
      throw error
    }
  }

  async close(): Promise<void> {
    await this.#source?.close()
    this.#source = undefined
  }

  async #open(): Promise<SourceConnection> {
    this.#source = new SourceConnection(await this.#parts.connect(), this.#parts.clock)
    await this.#source.open(this.#parts)
    return this.#source
  }

  /** Moves the holding queue's messages first, as they are the oldest. If one is refused, the move stops. */
  async #drainHoldingQueue(source: SourceConnection, queue: string, store: Store): Promise<void> {
    const count = await declareHoldingQueue(source, queue)
    source.readsHoldingQueue = true
    if (count > 0)
      await this.#drain(source, { count, queue, store }).catch((error: unknown) => {
        throw holdingQueueError(error, queue)
      })
    source.readsHoldingQueue = false
    if (count > 0 && this.#parts.signal.aborted) return
    await source.call('queue.delete', { queue, ifEmpty: true, ifUnused: true }, 'queue.delete-ok')
  }

  async #drain(
    source: SourceConnection,
    { count, queue, store }: { count: number; queue: string; store: Store },
  ): Promise<void> {
    await source.consume(queue)
    for (let moved = 0; moved < count && !this.#parts.signal.aborted; ) {
      await source.until(() => source.held.length > 0, PAUSE_MS)
      if (source.held.length > 0) moved += await storeNextBatch(source, store)
      // Recount, because messages can expire meanwhile.
      else if ((await readyIn(source, queue, 1)) === 0) break
    }
    await source.cancel()
    while (source.held.length > 0) await storeNextBatch(source, store)
  }
}

/** @returns the number of messages in the holding queue */
async function declareHoldingQueue(source: SourceConnection, queue: string): Promise<number> {
  const fields = { queue, durable: true, arguments: HOLDING_QUEUE_ARGUMENTS }
  return (await source.call('queue.declare', fields, 'queue.declare-ok')).messageCount
}

async function fillHoldingQueue(source: SourceConnection, queue: string): Promise<void> {
  await source.cancel()
  await declareHoldingQueue(source, queue)
  for (let first = source.held[0]; first; first = source.held[0]) {
    await source.publish(queue, first.entry)
    source.acknowledge(1)
  }
}

function holdingQueueError(error: unknown, shelter: string): MqError {
  return new MqError(
    'refused',
    `${messageOf(error)} (the next messages wait in '${shelter}' at the source: do not delete it)`,
  )
}

async function readyIn(source: SourceConnection, queue: string, ownConsumers: number): Promise<number> {
  const { consumerCount, messageCount } = await source.call(
    'queue.declare',
    { queue, passive: true },
    'queue.declare-ok',
  )
  if (consumerCount <= ownConsumers) return messageCount
  throw new MqError('refused', 'it has consumers at the source. Stop them, and repeat the command')
}

/** Stores one batch of received messages at the target, and acknowledges them. @returns their number */
async function storeNextBatch(source: SourceConnection, store: Store): Promise<number> {
  const entries: Buffer[] = []
  let bytes = 0
  for (const { entry } of source.held) {
    bytes += entry.length
    if (bytes > BATCH_BYTES && entries.length > 0) break
    entries.push(entry)
  }
  const { count, refusal } = await store(Buffer.concat(entries))
  source.acknowledge(count)
  if (refusal !== undefined) throw new MqError('refused', refusal)
  await source.until(() => count > 0, PAUSE_MS)
  return count
}
