import { PendingRecords } from '../../../../broker/admin/pending-records.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { timerEntryOf } from '../../../../broker/send/timer/timer-message.ts'
import { PropertyName } from '../../../../protocol/message/message-properties.ts'
import { SystemTopic } from '../../../../protocol/model/names.ts'
import type { Jobs, ScheduledJob } from '../../../amqp/model/types/vhost-extension.ts'
import { dueTopicOf } from '../topics/vhost-topics.ts'
import type { DelayedMessages } from './delayed-messages.ts'

/** Finds a virtual host's delayed sends for one request, without blocking other work. */
export class ScheduledJobs implements Jobs {
  readonly #delays: DelayedMessages
  readonly #broker: Broker
  readonly #topic: string
  readonly #records: PendingRecords

  constructor(broker: Broker, delays: DelayedMessages, host: string) {
    this.#delays = delays
    this.#broker = broker
    this.#topic = dueTopicOf(host, '')
    this.#records = new PendingRecords(broker, Number.POSITIVE_INFINITY)
  }

  async *all(): AsyncGenerator<ScheduledJob> {
    const { queues, timers, topics } = this.#broker
    if (!topics.get(this.#topic)) return
    await queues.stored()
    for await (const { physicalOffset } of timers.waiting()) {
      const job = await this.#readJobAt(physicalOffset)
      if (job) yield job
    }
  }

  /** Finds a job. Its ticket is usually the log offset of its first record, so most calls need no search. */
  async find(ticket: number): Promise<ScheduledJob | undefined> {
    const { queues } = this.#broker
    if (!this.#delays.sends.isWanted(this.#topic, ticket)) return undefined
    await queues.stored()
    const first = await this.#readJobAt(ticket)
    if (first?.ticket === ticket) return first
    for await (const job of this.all()) if (job.ticket === ticket) return job
    return undefined
  }

  cancel({ dueMs, ticket }: ScheduledJob, user: string): boolean {
    const { host, memory } = this.#broker
    // Do not cancel a due job: it may have been released already, and the cancellation would never be removed.
    if (dueMs <= host.clock.nowMs()) return false
    this.#delays.sends.cancel(this.#topic, ticket, (bytes) => memory.admit('definitions', bytes, { user }))
    return true
  }

  async #readJobAt(physicalOffset: number): Promise<ScheduledJob | undefined> {
    const { host, store } = this.#broker
    const { properties, record } = this.#records
    if ((await this.#records.read(physicalOffset))?.topic !== this.#topic) return undefined
    if (record.topic !== SystemTopic.TIMER) return undefined
    const dueMs = timerEntryOf(record, properties, store.time, Number.POSITIVE_INFINITY)?.dueMs ?? 0
    const send = dueMs > host.clock.nowMs() && this.#delays.readDelayedSend(record, this.#topic)
    const delayMs = Number(properties.optionalText(PropertyName.TIMER_DELAY_MS))
    return send ? { ...send, dueMs, delayMs } : undefined
  }
}
