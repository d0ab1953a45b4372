import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { timerOutMsAt } from '../../../../broker/send/timer/timer-message.ts'
import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import { PropertyName, propertiesText } from '../../../../protocol/message/message-properties.ts'
import type { RecordScan } from '../../../../protocol/message/record-scan.ts'
import { SystemTopic } from '../../../../protocol/model/names.ts'
import { ONLY_ORIGIN } from '../../../amqp/model/formats/record-headers.ts'
import { DELAYED_TYPE, type ExchangeDefinition } from '../../../amqp/model/types/definitions.ts'
import { unmet } from '../../../amqp/model/types/host-error.ts'
import type { Route } from '../../../amqp/model/types/host-extension.ts'
import { REFUSED, ROUTED } from '../../../amqp/model/types/outcome.ts'
import type { Table } from '../../../amqp/model/types/table.ts'
import type { VirtualHost } from '../../../amqp/model/virtual-host.ts'
import { dueTopicOf, FOR_EVER } from '../topics/host-topics.ts'
import type { TopicAccess } from '../topics/topic-access.ts'
import type { Destination } from '../types/other-groups.ts'
import { DelayedSends } from './delayed-sends.ts'
import type { Feeds } from './feeds.ts'

const DELAY_HEADER = 'x-delay'

/** RabbitMQ's plugin routes a message with a longer delay at once. */
const DELAY_MS_MAX = 2 ** 32 - 1

/** Time after which routed messages are deleted from their topic. */
const TRIM_MS = 10_000

/** 0 if the message is routed at once. */
export function delayMsOf({ [DELAY_HEADER]: value }: Table): number {
  const delayMs = typeof value === 'number' || typeof value === 'string' ? Math.trunc(Number(value)) : 0
  return delayMs > 0 && delayMs <= DELAY_MS_MAX ? delayMs : 0
}

function hasDueTopic({ name, type }: ExchangeDefinition): boolean {
  return type === DELAYED_TYPE || name === ''
}

/**
 * A delayed message is a timer for a private topic: that of its delayed exchange, or for `QueueMessage.delayMs` that of the
 * default exchange. A feed routes what arrives there.
 */
export class DelayedMessages {
  readonly sends: DelayedSends
  readonly #access: TopicAccess
  readonly #feeds: Feeds
  /** Those with a feed. All hosts share the default exchange, so the host stands for it. A reset of the engine replaces both. */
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
    this.#hold(this.#open(host, exchange), message, delayMsOf(headers), isAtomic)
  }

  /** For `Route.isDelayed`. @param topic the one that would get it now */
  checkSend({ host, message }: Route, topic: Destination | undefined): void {
    const { policies, store } = this.#access.parts
    if (topic && store.isTiered && ('isLocal' in topic ? topic : policies.of(topic.name)).isLocal)
      throw unmet(
        `topic ${topic.name} has remote.storage.enable=false, but a delayed message would wait in the bucket. Send it without a delay`,
      )
    if (message.delayMs > DELAY_MS_MAX)
      throw unmet(`a delay must be at most ${DELAY_MS_MAX} ms (49 days), got ${message.delayMs}`)
    this.#access.writer.check(this.#open(host), message)
  }

  storeSend({ host, message }: Route, mayReachTopic: boolean): void {
    // its ticket ties it to the entry
    this.#hold(this.#open(host), this.sends.wrap(message, mayReachTopic), Math.ceil(message.delayMs), false)
  }

  /** Reads the timer of a delayed send. Undefined if it will not be routed. */
  sendIn(record: RecordScan, topic: string): { ticket: number; message: QueueMessage } | undefined {
    const { message, ticket } = this.sends.unwrap(this.#access.reader.originalOf(record))
    return this.sends.isWanted(topic, ticket) ? { ticket, message: message.copy() } : undefined
  }

  #hold(due: Topic, message: QueueMessage, delayMs: number, isAtomic: boolean): void {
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
    void this.#access.hostTopics.delete(name)
  }

  serving(): void {
    const { hosts, topics } = this.#access.parts
    this.sends.tickets.beginTerm()
    for (const { exchanges, name } of hosts.all())
      for (const exchange of exchanges.all())
        if (hasDueTopic(exchange) && topics.get(dueTopicOf(name, exchange.name))) this.#open(name, exchange)
  }

  #open(host: string, exchange?: ExchangeDefinition): Topic {
    const { hostTopics, parts } = this.#access
    const owner = exchange?.name ? exchange : parts.hosts.get(host)
    const known = this.#topics.get(owner)
    if (known && !known.isDeleted) return known
    const name = exchange?.name ?? ''
    const topic = hostTopics.put(dueTopicOf(host, name), FOR_EVER)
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
    const { engine, hosts, log } = this.#access.parts
    const [host, message] = [hosts.find(vhost), this.#access.reader.originalOf(record)]
    const exchange = delayer || message.exchange
    if (delayer) {
      const format = hosts.formats.of(message.format)
      // as in RabbitMQ, the sign keeps other exchanges from delaying it again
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

  /** A power loss must not take back a position whose records are deleted. */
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
