import { MqError } from '../../../../base/errors.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { Request } from '../../../../protocol/frame/request.ts'
import { contentOf, shownBytesOf } from '../../../amqp/admin/requests/message-content.ts'
import { mqttModel } from '../../model/mqtt-model.ts'
import type { DeviceMessage, TailPart } from '../../model/types/admin-reports.ts'
import { hasRetain, qosOf } from '../../model/types/options.ts'
import { filterOf } from './message-fields.ts'
import type { SessionAdminRequest } from './session-admin-request.ts'

const TAILS_MAX = 32

/** Limits of a tail's buffer between two polls: messages, and `BYTES_MAX`, which the last message may exceed. */
const MESSAGES_MAX = 1000
const BYTES_MAX = 1024 * 1024

/** A tail (`ternmq mqtt tail`) ends if it is not polled for this long. */
const IDLE_MS = 15_000

/** Buffers live MQTT messages for `ternmq mqtt tail`, which polls. A tail is no session, and slows no publisher. */
export class Tails {
  readonly #broker: Broker
  readonly #openTails = new Map<string, Tail>()
  #lastTailNumber = 0

  constructor(broker: Broker) {
    this.#broker = broker
  }

  /** Returns a tail's new messages. Starts a new tail unless the request names one of the same user. */
  poll(request: Request, adminRequest: SessionAdminRequest): TailPart {
    const { host, settings } = this.#broker
    const filter = filterOf(this.#broker, request)
    this.#endAbandoned()
    const known = this.#openTails.get(request.optionalText('tail') ?? '')
    // The filter must match too, because the audit log records the filter of the request.
    const isOwn = known?.filter === filter && known.adminRequest.sender.user === adminRequest.sender.user
    const tail = isOwn ? known : this.#startTail(filter, shownBytesOf(request), adminRequest)
    tail.adminRequest = adminRequest
    tail.endMs = host.clock.monoMs() + IDLE_MS
    if (request.boolean('stop')) this.#end(tail)
    return { tail: tail.id, brokerName: settings.brokerName, ...tail.takeBuffered() }
  }

  #startTail(filter: string, shownBytes: number, adminRequest: SessionAdminRequest): Tail {
    adminRequest.requireMqttPort()
    if (!adminRequest.sender.permit.maySubscribe(filter)) throw adminRequest.deny(`subscribe to '${filter}'`)
    if (this.#openTails.size >= TAILS_MAX)
      throw new MqError('busy', `${TAILS_MAX} tails are running: stop one of them`)
    // Include the time in the tail's id, so that it differs from the ids that an earlier leader issued.
    const tail = new Tail(
      `${this.#broker.host.clock.nowMs()}-${++this.#lastTailNumber}`,
      filter,
      shownBytes,
      adminRequest,
    )
    this.#openTails.set(tail.id, tail)
    return tail
  }

  #endAbandoned(): void {
    for (const tail of this.#openTails.values()) if (tail.isAbandoned) this.#end(tail)
  }

  #end(tail: Tail): void {
    tail.stop()
    this.#openTails.delete(tail.id)
  }
}

class Tail {
  readonly id: string
  readonly filter: string
  readonly stop: () => void
  /** The latest poll request, whose sender's permissions apply. */
  adminRequest: SessionAdminRequest
  endMs = 0
  #items: DeviceMessage[] = []
  #bytes = 0
  #skippedCount = 0

  constructor(id: string, filter: string, shownBytes: number, adminRequest: SessionAdminRequest) {
    this.id = id
    this.filter = filter
    this.adminRequest = adminRequest
    this.stop = adminRequest.broker
      .feature(mqttModel)
      .sessions.tail(filter, (message, note) => this.#add(message, note, shownBytes))
  }

  get isAbandoned(): boolean {
    return this.adminRequest.broker.host.clock.monoMs() > this.endMs
  }

  takeBuffered(): Pick<TailPart, 'items' | 'leftOut'> {
    const part = { items: this.#items, leftOut: this.#skippedCount }
    this.#items = []
    this.#bytes = 0
    this.#skippedCount = 0
    return part
  }

  #add(message: QueueMessage, note: number, shownBytes: number): void {
    const { broker, sender } = this.adminRequest
    const { headAt, headEnd, key: topicName } = message
    if (this.isAbandoned) this.stop()
    if (!sender.permit.mayReceive(topicName, message)) return
    if (this.#items.length >= MESSAGES_MAX || this.#bytes >= BYTES_MAX) {
      this.#skippedCount++
      return
    }
    const [content, receivedMs] = [contentOf(broker, message, shownBytes), broker.host.clock.nowMs()]
    this.#items.push({ topicName, qos: qosOf(note), isRetained: hasRetain(note), receivedMs, ...content })
    this.#bytes += topicName.length + headEnd - headAt + content.bodyBase64.length
  }
}
