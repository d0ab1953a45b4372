import type { Timer } from '../../../../base/host.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { NO_BYTES } from '../../../../protocol/bytes/byte-reader.ts'
import type { JmsClient } from '../../jms/client/jms-client.ts'
import type { JmsConsumer } from '../../jms/client/jms-consumer.ts'
import type { Refusal } from '../../jms/model/refusal.ts'
import type {
  ConsumeRequest,
  ConsumerSink,
  DeliveryInfo,
  LastSeenDelivery,
} from '../../jms/model/requests.ts'
import type { Destination } from '../../model/jms-message/destination.ts'
import { CONSUMER_CONTROL, CONSUMER_ID, MESSAGE_DISPATCH } from '../codec/commands.ts'
import { writeDestinations } from '../codec/destinations.ts'
import type { ValueOf } from '../codec/shape.ts'
import { Writer } from '../codec/writer.ts'
import type { Dispatcher } from './dispatcher.ts'
import type { Replies, ReplyToken } from './replies.ts'

/** The largest prefetch, as in ActiveMQ's client. */
const PREFETCH_MAX = 32_767
/** The longest pull timeout, which is the most that a timer supports. */
const PULL_MS_MAX = 2 ** 31 - 1

interface Owner {
  readonly client: JmsClient<ReplyToken>
  readonly replies: Replies
  readonly dispatcher: Dispatcher
}

/** An OpenWire consumer or browser, with its prefetch window and pull requests. */
export class Consumer implements ConsumerSink {
  readonly source: JmsConsumer
  readonly #owner: Owner
  readonly #id: ValueOf<typeof CONSUMER_ID>
  readonly #encodedId: Buffer
  /** The delivered tags that no ack of any type has covered yet, in ascending order. */
  readonly #window = new Set<number>()
  #prefetch: number
  #pull: { timer?: Timer } | undefined
  #destination: Destination | undefined
  #encodedDestination = NO_BYTES

  constructor(owner: Owner, id: ValueOf<typeof CONSUMER_ID>, order: ConsumeRequest) {
    const writer = new Writer().type(CONSUMER_ID.type)
    CONSUMER_ID.write(writer, id)
    this.#owner = owner
    this.#id = id
    this.#encodedId = writer.written
    this.#prefetch = order.prefetch
    this.source = owner.client.consume(order, this)
    if (order.isBrowser)
      this.source.whenDrained(() => {
        this.close()
        this.#sendEmptyDispatch()
      })
  }

  get credit(): number {
    return this.#pull ? 1 : Math.min(this.#prefetch, PREFETCH_MAX) - this.#window.size
  }

  deliver(message: QueueMessage, dispatch: DeliveryInfo): number {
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

  /** Frees the prefetch credit for a range of tags. Called for every ack type. */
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

  /** Changes the prefetch. After a failover, a client uses 0 until it has dropped its prefetched messages. */
  setPrefetch(prefetch: number): void {
    this.#prefetch = prefetch
    if (prefetch > 0) this.#endPull()
    this.source.resume()
  }

  /** Requests one message. @param timeoutMs 0: wait forever. Negative: do not wait */
  pull(timeoutMs: number): void {
    if (this.#prefetch > 0) return
    const { source } = this
    const pull: { timer?: Timer } = {}
    this.#endPull()
    this.#pull = pull
    source.resume()
    if (timeoutMs === 0 || source.order.isBrowser) return
    const expire = (): void =>
      source.whenDrained(() => {
        if (this.#pull !== pull) return
        this.#endPull()
        this.#sendEmptyDispatch()
      })
    if (timeoutMs < 0) expire()
    else
      pull.timer = this.#owner.client.parts.broker.host.clock.after(Math.min(timeoutMs, PULL_MS_MAX), expire)
  }

  close(seen?: LastSeenDelivery): void {
    this.#endPull()
    this.source.close(seen)
  }

  #endPull(): void {
    this.#pull?.timer?.cancel()
    this.#pull = undefined
  }

  #sendEmptyDispatch(): void {
    this.#owner.replies.send(MESSAGE_DISPATCH, { consumerId: this.#id })
  }
}
