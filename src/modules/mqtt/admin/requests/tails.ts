import { MqError } from '../../../../base/errors.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { Request } from '../../../../protocol/frame/request.ts'
import { contentOf, shownBytesOf } from '../../../amqp/admin/requests/message-content.ts'
import { mqttModel } from '../../model/mqtt-model.ts'
import type { DeviceMessage, TailPart } from '../../model/types/admin-reports.ts'
import { hasRetain, qosOf } from '../../model/types/options.ts'
import { filterOf } from './message-fields.ts'
import type { SessionVisit } from './session-visit.ts'

const TAILS_MAX = 32

/** What a tail keeps between two requests. It ends with the message that exceeds the size. */
const MESSAGES_MAX = 1000
const BYTES_MAX = 1024 * 1024

/** A tail ends if its tool does not ask for so long. Its next message or any other tail finds that out. */
const IDLE_MS = 15_000

/** Collects messages for tools, which poll them. A tool is no session, and never slows a publisher down. */
export class Tails {
  readonly #broker: Broker
  readonly #open = new Map<string, Tail>()
  #count = 0

  constructor(broker: Broker) {
    this.#broker = broker
  }

  /** Begins a new tail unless the request names one of its user. */
  poll(request: Request, visit: SessionVisit): TailPart {
    const { host, settings } = this.#broker
    const filter = filterOf(this.#broker, request)
    this.#sweep()
    const known = this.#open.get(request.optionalText('tail') ?? '')
    // the audit log has the filter of the request
    const isOwn = known?.filter === filter && known.visit.sender.user === visit.sender.user
    const tail = isOwn ? known : this.#begin(filter, shownBytesOf(request), visit)
    tail.visit = visit
    tail.endMs = host.clock.monoMs() + IDLE_MS
    if (request.boolean('stop')) this.#end(tail)
    return { tail: tail.id, brokerName: settings.brokerName, ...tail.take() }
  }

  #begin(filter: string, shownBytes: number, visit: SessionVisit): Tail {
    visit.requirePort()
    if (!visit.sender.permit.maySubscribe(filter)) throw visit.deny(`subscribe to '${filter}'`)
    if (this.#open.size >= TAILS_MAX)
      throw new MqError('busy', `${TAILS_MAX} tails are running: stop one of them`)
    // the time tells it from those of an earlier leader
    const tail = new Tail(`${this.#broker.host.clock.nowMs()}-${++this.#count}`, filter, shownBytes, visit)
    this.#open.set(tail.id, tail)
    return tail
  }

  #sweep(): void {
    for (const tail of this.#open.values()) if (tail.isAbandoned) this.#end(tail)
  }

  #end(tail: Tail): void {
    tail.stop()
    this.#open.delete(tail.id)
  }
}

class Tail {
  readonly id: string
  readonly filter: string
  readonly stop: () => void
  /** Of the last request. */
  visit: SessionVisit
  endMs = 0
  #items: DeviceMessage[] = []
  #bytes = 0
  #leftOut = 0

  constructor(id: string, filter: string, shownBytes: number, visit: SessionVisit) {
    this.id = id
    this.filter = filter
    this.visit = visit
    this.stop = visit.broker
      .feature(mqttModel)
      .sessions.tail(filter, (message, note) => this.#add(message, note, shownBytes))
  }

  get isAbandoned(): boolean {
    return this.visit.broker.host.clock.monoMs() > this.endMs
  }

  take(): Pick<TailPart, 'items' | 'leftOut'> {
    const part = { items: this.#items, leftOut: this.#leftOut }
    this.#items = []
    this.#bytes = 0
    this.#leftOut = 0
    return part
  }

  #add(message: QueueMessage, note: number, shownBytes: number): void {
    const { broker, sender } = this.visit
    const { headAt, headEnd, key: topicName } = message
    if (this.isAbandoned) this.stop()
    if (!sender.permit.mayReceive(topicName, message)) return
    if (this.#items.length >= MESSAGES_MAX || this.#bytes >= BYTES_MAX) {
      this.#leftOut++
      return
    }
    const [content, receivedMs] = [contentOf(broker, message, shownBytes), broker.host.clock.nowMs()]
    this.#items.push({ topicName, qos: qosOf(note), isRetained: hasRetain(note), receivedMs, ...content })
    this.#bytes += topicName.length + headEnd - headAt + content.bodyBase64.length
  }
}
