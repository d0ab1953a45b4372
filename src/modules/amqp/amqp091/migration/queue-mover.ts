import { MqError, messageOf } from '../../../../base/errors.ts'
import type { Clock, Connection } from '../../../../base/host.ts'
import { BATCH_COUNT_MAX, type StoredBatch } from './message-batch.ts'
import { SourceConnection, type SourceLogin } from './source-connection.ts'

/** A larger message is a batch of its own. */
const BATCH_BYTES = 4 * 1024 * 1024

/** The wait for a message before the queue is counted again, and for a busy target. */
const PAUSE_MS = 200

/** A classic queue has no delivery limit. The length limit of a policy must not drop from it either. */
const SHELTER_ARGUMENTS = { 'x-queue-type': 'classic', 'x-overflow': 'reject-publish' }

/** All prefetched messages are in memory before they go to a shelter. */
const SHELTERED_PREFETCH = 32

type Store = (batch: Buffer) => Promise<StoredBatch>

interface Parts extends SourceLogin {
  readonly clock: Clock
  /** Ends a move after the messages that are under way. */
  readonly signal: AbortSignal
  connect(): Promise<Connection>
}

/** Empties queues of one virtual host of RabbitMQ. A message is acknowledged only when the target has synced it. */
export class QueueMover {
  readonly #parts: Parts
  #source: SourceConnection | undefined

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /**
   * Moves about as many messages as the queue has now, so that it ends although publishers go on.
   * @param store first gets an empty batch, before anything is consumed
   * @param shelter a queue at the source for what was delivered but not stored, if a requeue could drop it
   * @returns the number of messages that are still there
   * @throws MqError. The next call connects again
   */
  async move(queue: string, store: Store, shelter?: string): Promise<number> {
    try {
      const source = this.#source ?? (await this.#open())
      const count = await readyIn(source, queue, 0)
      const prefetchCount = shelter === undefined ? BATCH_COUNT_MAX : SHELTERED_PREFETCH
      await source.call('basic.qos', { prefetchCount }, 'basic.qos-ok')
      if (shelter !== undefined) await this.#emptyShelter(source, shelter, store)
      if (count === 0 || this.#parts.signal.aborted) return count
      // a target that refuses all must not cause redeliveries, which count towards a delivery limit
      const { refusal } = await store(Buffer.alloc(0))
      if (refusal !== undefined) throw new MqError('refused', refusal)
      if (shelter !== undefined) await source.checkPublishing()
      await this.#drain(source, { count, queue, store }).catch(async (error: unknown) => {
        if (shelter === undefined) throw error
        await fillShelter(source, shelter)
        throw shelteredError(error, shelter)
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

  /** Its messages are the oldest. While one is refused, their queue is not read. */
  async #emptyShelter(source: SourceConnection, queue: string, store: Store): Promise<void> {
    const count = await declareShelter(source, queue)
    source.readsShelter = true
    if (count > 0)
      await this.#drain(source, { count, queue, store }).catch((error: unknown) => {
        throw shelteredError(error, queue)
      })
    source.readsShelter = false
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
      if (source.held.length > 0) moved += await passOn(source, store)
      // messages can expire meanwhile
      else if ((await readyIn(source, queue, 1)) === 0) break
    }
    await source.cancel()
    while (source.held.length > 0) await passOn(source, store)
  }
}

/** @returns the number of its messages */
async function declareShelter(source: SourceConnection, queue: string): Promise<number> {
  const fields = { queue, durable: true, arguments: SHELTER_ARGUMENTS }
  return (await source.call('queue.declare', fields, 'queue.declare-ok')).messageCount
}

async function fillShelter(source: SourceConnection, queue: string): Promise<void> {
  await source.cancel()
  await declareShelter(source, queue)
  for (let first = source.held[0]; first; first = source.held[0]) {
    await source.publish(queue, first.entry)
    source.acknowledge(1)
  }
}

function shelteredError(error: unknown, shelter: string): MqError {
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

/** Stores and acknowledges the first held messages. @returns their number */
async function passOn(source: SourceConnection, store: Store): Promise<number> {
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
