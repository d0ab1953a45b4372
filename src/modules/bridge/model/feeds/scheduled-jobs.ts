import { PropertyName } from '../../../../protocol/message/message-properties.ts'
import { SystemTopic } from '../../../../protocol/model/names.ts'
import { dueTopicOf } from '../topics/host-topics.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { timerEntryOf } from '../../../../broker/send/timer/timer-message.ts'
import { PendingRecords } from '../../../../broker/admin/pending-records.ts'

/** A delayed send that is neither due nor cancelled. */
export interface ScheduledJob {
  readonly ticket: number
  readonly dueMs: number
  readonly delayMs: number
  readonly message: QueueMessage
}

/** Finds the delayed sends of a virtual host for one request, and lets other work run in between. */
export class ScheduledJobs {
  readonly #broker: Broker
  readonly #topic: string
  readonly #records: PendingRecords

  constructor(broker: Broker, host: string) {
    this.#broker = broker
    this.#topic = dueTopicOf(host, '')
    this.#records = new PendingRecords(broker, Number.POSITIVE_INFINITY)
  }

  /** Those that were sent before the call. A job that is stored again meanwhile can come twice. */
  async *all(): AsyncGenerator<ScheduledJob> {
    const { queues, timers, topics } = this.#broker
    if (!topics.get(this.#topic)) return
    await queues.stored()
    for await (const { physicalOffset } of timers.waiting()) {
      const job = await this.#at(physicalOffset)
      if (job) yield job
    }
  }

  /** A ticket is usually the log offset of the first record of its job, so most calls need no search. */
  async find(ticket: number): Promise<ScheduledJob | undefined> {
    const { bridge, queues } = this.#broker
    if (!bridge.delays.sends.isWanted(this.#topic, ticket)) return undefined
    await queues.stored()
    const first = await this.#at(ticket)
    if (first?.ticket === ticket) return first
    for await (const job of this.all()) if (job.ticket === ticket) return job
    return undefined
  }

  /** @returns false if it is too late @throws MqError outOfMemory, or if the feature level is too low */
  cancel({ dueMs, ticket }: ScheduledJob, user: string): boolean {
    const { bridge, host, memory } = this.#broker
    // only its release removes the mark, and that may have happened
    if (dueMs <= host.clock.nowMs()) return false
    bridge.delays.sends.cancel(this.#topic, ticket, (bytes) => memory.admit('definitions', bytes, { user }))
    return true
  }

  async #at(physicalOffset: number): Promise<ScheduledJob | undefined> {
    const { bridge, host, store } = this.#broker
    const { properties, record } = this.#records
    if ((await this.#records.read(physicalOffset))?.topic !== this.#topic) return undefined
    if (record.topic !== SystemTopic.TIMER) return undefined
    const dueMs = timerEntryOf(record, properties, store.time, Number.POSITIVE_INFINITY)?.dueMs ?? 0
    const send = dueMs > host.clock.nowMs() && bridge.delays.sendIn(record, this.#topic)
    const delayMs = Number(properties.optionalText(PropertyName.TIMER_DELAY_MS))
    return send ? { ...send, dueMs, delayMs } : undefined
  }
}
