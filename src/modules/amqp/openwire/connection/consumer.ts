import type { Timer } from '../../../../base/host.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { NO_BYTES } from '../../../../protocol/bytes/byte-reader.ts'
import type { JmsClient } from '../../jms/client/jms-client.ts'
import type { JmsConsumer } from '../../jms/client/jms-consumer.ts'
import type { Refusal } from '../../jms/model/refusal.ts'
import type { ConsumerOrder, Dispatch, Seen, Sink } from '../../jms/model/requests.ts'
import type { Destination } from '../../model/jms-message/destination.ts'
import { CONSUMER_CONTROL, CONSUMER_ID, MESSAGE_DISPATCH } from '../codec/commands.ts'
import { writeDestinations } from '../codec/destinations.ts'
import type { ValueOf } from '../codec/shape.ts'
import { Writer } from '../codec/writer.ts'
import type { Dispatcher } from './dispatcher.ts'
import type { Replies, Token } from './replies.ts'

/** As in ActiveMQ's client. */
const PREFETCH_MAX = 32_767
/** The limit of timers. */
const PULL_MS_MAX = 2 ** 31 - 1

interface Owner {
  readonly client: JmsClient<Token>
  readonly replies: Replies
  readonly dispatcher: Dispatcher
}

/** The prefetch window and the pulls of a consumer or browser. */
export class Consumer implements Sink {
  readonly source: JmsConsumer
  readonly #owner: Owner
  readonly #id: ValueOf<typeof CONSUMER_ID>
  readonly #encodedId: Buffer
  /** The tags that no ack has named yet, in ascending order. */
  readonly #window = new Set<number>()
  #prefetch: number
  #pull: { timer?: Timer } | undefined
  #destination: Destination | undefined
  #encodedDestination = NO_BYTES

  constructor(owner: Owner, id: ValueOf<typeof CONSUMER_ID>, order: ConsumerOrder) {
    const writer = new Writer().type(CONSUMER_ID.type)
    CONSUMER_ID.write(writer, id)
    this.#owner = owner
    this.#id = id
    this.#encodedId = writer.written
    this.#prefetch = order.prefetch
    this.source = owner.client.consume(order, this)
    if (order.isBrowser)
      this.source.whenDry(() => {
        this.close()
        this.#sendNothing()
      })
  }

  get credit(): number {
    return this.#pull ? 1 : Math.min(this.#prefetch, PREFETCH_MAX) - this.#window.size
  }

  deliver(message: QueueMessage, dispatch: Dispatch): number {
    const { destination, tag } = dispatch
    const { kind, name } = destination
    if (kind === 'exchange' || kind !== this.#destination?.kind || name !== this.#destination.name) {
      this.#destination = destination
      this.#encodedDestination = writeDestinations(new Writer(), [destination]).written
    }
    if (this.#pull) this.#endPull()
    else this.#window.add(tag)
    return this.#owner.dispatcher.send(this.#encodedId, this.#encodedDestination, message, dispatch)
  }

  ended(refusal: Refusal): void {
    this.#endPull()
    if (refusal.reason !== 'unavailable')
      this.#owner.replies.send(CONSUMER_CONTROL, { consumerId: this.#id, closes: true })
    this.#owner.client.refuse(undefined, refusal)
  }

  /** Called for each kind of ack. */
  free(first: number, last: number): void {
    const wasFull = this.credit <= 0
    if (first === last) this.#window.delete(last)
    else
      for (const tag of this.#window) {
        if (tag > last) break
        if (tag >= first) this.#window.delete(tag)
      }
    if (wasFull) this.source.resume()
  }

  /** After a failover, a client subscribes with 0 until it has dropped its prefetched messages. */
  setPrefetch(prefetch: number): void {
    this.#prefetch = prefetch
    if (prefetch > 0) this.#endPull()
    this.source.resume()
  }

  /** @param timeoutMs 0: no limit. Negative: no wait */
  pull(timeoutMs: number): void {
    if (this.#prefetch > 0) return
    const { source } = this
    const pull: { timer?: Timer } = {}
    this.#endPull()
    this.#pull = pull
    source.resume()
    if (timeoutMs === 0 || source.order.isBrowser) return
    const expire = (): void =>
      source.whenDry(() => {
        if (this.#pull !== pull) return
        this.#endPull()
        this.#sendNothing()
      })
    if (timeoutMs < 0) expire()
    else
      pull.timer = this.#owner.client.parts.broker.host.clock.after(Math.min(timeoutMs, PULL_MS_MAX), expire)
  }

  close(seen?: Seen): void {
    this.#endPull()
    this.source.close(seen)
  }

  #endPull(): void {
    this.#pull?.timer?.cancel()
    this.#pull = undefined
  }

  #sendNothing(): void {
    this.#owner.replies.send(MESSAGE_DISPATCH, { consumerId: this.#id })
  }
}
