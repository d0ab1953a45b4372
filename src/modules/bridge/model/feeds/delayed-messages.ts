import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { timerOutMsAt } from '../../../../broker/send/timer/timer-message.ts'
import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import { PropertyName, propertiesText } from '../../../../protocol/message/message-properties.ts'
import type { RecordScan } from '../../../../protocol/message/record-scan.ts'
import type { DestinationName } from '../../../../protocol/model/destinations.ts'
import { SystemTopic } from '../../../../protocol/model/names.ts'
import { ONLY_ORIGIN } from '../../../amqp/model/formats/record-headers.ts'
import { DELAYED_TYPE, type ExchangeDefinition } from '../../../amqp/model/types/definitions.ts'
import { REFUSED, ROUTED } from '../../../amqp/model/types/outcome.ts'
import type { Table } from '../../../amqp/model/types/table.ts'
import { invalidRequest } from '../../../amqp/model/types/vhost-error.ts'
import type { Route } from '../../../amqp/model/types/vhost-extension.ts'
import { DEFAULT_EXCHANGE } from '../../../amqp/model/types/vhost-reports.ts'
import type { VirtualHost } from '../../../amqp/model/virtual-host.ts'
import type { TopicAccess } from '../topics/topic-access.ts'
import { dueTopicOf, UNLIMITED_RETENTION } from '../topics/vhost-topics.ts'
import type { Destination } from '../types/other-groups.ts'
import { DelayedSends } from './delayed-sends.ts'
import type { Feeds } from './feeds.ts'

const DELAY_HEADER = 'x-delay'

/** The longest `x-delay`. As in RabbitMQ's plugin, a message with a longer one is routed at once. */
const DELAY_MS_MAX = 2 ** 32 - 1

/** How soon routed messages are deleted from their private topic. */
const TRIM_MS = 10_000

/** Reads the `x-delay` header. Returns 0 if the message is to be routed at once. */
export function delayMsOf({ [DELAY_HEADER]: value }: Table): number {
  const delayMs = typeof value === 'number' || typeof value === 'string' ? Math.trunc(Number(value)) : 0
  return delayMs > 0 && delayMs <= DELAY_MS_MAX ? delayMs : 0
}

function hasDueTopic({ name, type }: ExchangeDefinition): boolean {
  return type === DELAYED_TYPE || name === ''
}

/**
 * Delays messages with timers. A due message arrives in a private topic, from which a feed routes it. Each delayed
 * exchange has such a topic, and so has the default exchange for `QueueMessage.delayMs`.
 */
export class DelayedMessages {
  readonly sends: DelayedSends
  readonly #access: TopicAccess
  readonly #feeds: Feeds
  /** The private topic of each delayed exchange. For the default exchange, the key is its virtual host. */
  readonly #topics = new WeakMap<ExchangeDefinition | VirtualHost, Topic>()
  readonly #untrimmed = new Set<Topic>()

  constructor(access: TopicAccess, feeds: Feeds) {
    this.#access = access
    this.#feeds = feeds
    this.sends = new DelayedSends(access.parts)
  }

  check({ host, message }: Route, exchange: ExchangeDefinition): void {
    this.#access.writer.check(this.#open(host, exchange), message)
  }

  store({ headers, host, isAtomic, message }: Route, exchange: ExchangeDefinition): void {
    this.#storeTimer(this.#open(host, exchange), message, delayMsOf(headers), isAtomic)
  }

  /** Validates a delayed send. @param topic the topic that would get the message now */
  checkSend({ host, message }: Route, topic: Destination | undefined): void {
    const { policies, store } = this.#access.parts
    if (topic && store.isTiered && ('isLocal' in topic ? topic : policies.of(topic.name)).isLocal)
      throw invalidRequest(
        `topic ${topic.name} has remote.storage.enable=false, but a delayed message would wait in the bucket. Send it without a delay`,
      )
    if (message.delayMs > DELAY_MS_MAX)
      throw invalidRequest(`a delay must be at most ${DELAY_MS_MAX} ms (49 days), got ${message.delayMs}`)
    this.#access.writer.check(this.#open(host), message)
  }

  storeSend({ host, message }: Route, mayReachTopic: boolean): void {
    // The timer needs no atomic write: if its journal entry is lost, its ticket shows that it is uncommitted.
    this.#storeTimer(
      this.#open(host),
      this.sends.wrap(message, mayReachTopic),
      Math.ceil(message.delayMs),
      false,
    )
  }

  /** Reads a delayed send from its timer record. Returns undefined if it is cancelled or was never committed. */
  readDelayedSend(
    record: RecordScan,
    topic: string,
  ): { ticket: number; message: QueueMessage; mayReachTopic: boolean } | undefined {
    const { mayReachTopic, message, ticket } = this.sends.unwrap(this.#access.reader.originalOf(record))
    return this.sends.isWanted(topic, ticket) ? { ticket, mayReachTopic, message: message.copy() } : undefined
  }

  #storeTimer(due: Topic, message: QueueMessage, delayMs: number, isAtomic: boolean): void {
    const { store, topics } = this.#access.parts
    store.renewStoreTime()
    const outMs = timerOutMsAt(store.time.wallMs(store.nextStoreTimestampMs) + delayMs)
    const systemProperties = propertiesText(
      new Map([
        [PropertyName.TIMER_DELAY_MS, String(delayMs)],
        [PropertyName.TIMER_OUT_MS, String(outMs)],
        [PropertyName.REAL_TOPIC, due.name],
        [PropertyName.REAL_QID, '0'],
      ]),
    )
    this.#access.writer.write(
      topics.require(SystemTopic.TIMER),
      message,
      { ...ONLY_ORIGIN, systemProperties },
      isAtomic,
    )
  }

  deleted(host: string, exchange: ExchangeDefinition): void {
    if (!hasDueTopic(exchange)) return
    const name = dueTopicOf(host, exchange.name)
    this.#feeds.close(name)
    this.sends.forget(name)
    void this.#access.vhostTopics.delete(name)
  }

  /** The exchanges that can delay messages, by the name of their private topic. */
  delayers(): Map<string, DestinationName> {
    const found = new Map<string, DestinationName>()
    for (const { exchanges, name: vhost } of this.#access.parts.vhosts.all())
      for (const { name } of [...exchanges.all()].filter(hasDueTopic))
        found.set(dueTopicOf(vhost, name), { kind: 'exchange', vhost, name: name || DEFAULT_EXCHANGE })
    return found
  }

  serving(): void {
    const { vhosts, topics } = this.#access.parts
    this.sends.tickets.onTakeover()
    for (const { exchanges, name } of vhosts.all())
      for (const exchange of exchanges.all())
        if (hasDueTopic(exchange) && topics.get(dueTopicOf(name, exchange.name))) this.#open(name, exchange)
  }

  #open(host: string, exchange?: ExchangeDefinition): Topic {
    const { vhostTopics, parts } = this.#access
    const owner = exchange?.name ? exchange : parts.vhosts.get(host)
    const known = this.#topics.get(owner)
    if (known && !known.isDeleted) return known
    const name = exchange?.name ?? ''
    const topic = vhostTopics.put(dueTopicOf(host, name), UNLIMITED_RETENTION)
    this.#topics.set(owner, topic)
    this.#trimLater(topic)
    this.#feeds.open(topic, (record) => {
      if (parts.store.refusal === undefined) this.#forward(host, name, record)
      else parts.store.withPriority('routing', () => this.#forward(host, name, record))
      this.#trimLater(topic)
    })
    return topic
  }

  #forward(vhost: string, delayer: string, record: RecordScan): void {
    const { engine, vhosts, log } = this.#access.parts
    const [host, message] = [vhosts.find(vhost), this.#access.reader.originalOf(record)]
    const exchange = delayer || message.exchange
    if (delayer) {
      const format = vhosts.formats.of(message.format)
      // As in RabbitMQ, negate the delay, so that other exchanges do not delay the message again.
      format.putHeaders(message, { [DELAY_HEADER]: -delayMsOf(format.headersOf(message)) })
    }
    this.#feeds.admit(message, record)
    let outcome = 0
    if (host)
      outcome = delayer
        ? host.publisher.forward(delayer, message)
        : this.sends.release(host, record.topic, message)
    if (outcome & REFUSED) log.warn({ vhost, exchange }, 'a full queue has refused a delayed message')
    if (outcome & ROUTED) return
    engine.totals.unroutable++
    log.warn({ vhost, exchange }, 'a delayed message is dropped: it has no route')
  }

  #trimLater(topic: Topic): void {
    if (this.#untrimmed.size === 0) this.#access.parts.scope.after(TRIM_MS, () => this.#trim())
    this.#untrimmed.add(topic)
  }

  /** Deletes routed records after the feed position is synced. A power loss must not rewind into deleted records. */
  #trim(): void {
    const { engine, scope, starts } = this.#access.parts
    const ends = Array.from(this.#untrimmed, (topic) => ({ topic, end: this.#feeds.positionOf(topic, 0) }))
    this.#untrimmed.clear()
    engine.whenStored((isStored) => {
      for (const { end, topic } of ends) {
        if (topic.isDeleted || scope.isClosed) continue
        if (isStored) starts.raise(topic.name, new Map([[0, end]]))
        else this.#trimLater(topic)
      }
    }, true)
  }
}
