import type { Broker } from '../../../../broker/broker.ts'
import type { AppendOutcome, AppendWaiter } from '../../../../broker/send/message-sender.ts'
import type { Call } from '../call.ts'
import { Code, type Status } from '../codec/generated/definition.ts'
import { SendMessageResponse, type SendResultEntry } from '../codec/generated/service.ts'
import { commonStatus, OK } from '../status.ts'
import type { SentMessage } from './sent-message.ts'
import { transactionIdOf } from './transaction-id.ts'

const statusByOutcome: Readonly<Record<Exclude<AppendOutcome, 'notWritable'>, Status>> = {
  stored: OK,
  flushTimeout: {
    code: Code.MASTER_PERSISTENCE_TIMEOUT,
    message: 'the message is stored, but the disk has not confirmed it in time',
  },
  replicaTimeout: {
    code: Code.SLAVE_PERSISTENCE_TIMEOUT,
    message: 'the message is stored, but other brokers have not confirmed their copies in time',
  },
}

/** Responds to a send request once all its messages have a result. `appended` identifies a message by its index. */
export class SendResponse implements AppendWaiter {
  readonly #broker: Broker
  readonly #call: Call
  readonly #messages: readonly SentMessage[]
  readonly #entries: (SendResultEntry & { status: Status })[]
  #pendingCount: number

  constructor(broker: Broker, call: Call, messages: readonly SentMessage[]) {
    this.#broker = broker
    this.#call = call
    this.#messages = messages
    this.#entries = messages.map(({ id }) => ({
      status: OK,
      messageId: id,
      transactionId: id,
      offset: 0,
      recallHandle: '',
    }))
    // Count one extra, which `sent` counts down, so that no response goes out before all messages are submitted.
    this.#pendingCount = messages.length + 1
  }

  setRecallHandle(index: number, handle: string): void {
    const entry = this.#entries[index]
    if (entry) entry.recallHandle = handle
  }

  appended(
    outcome: AppendOutcome,
    index: number,
    _queueId: number,
    queueOffset: number,
    physicalOffset: number,
  ): void {
    const { refusal, settings } = this.#broker
    const entry = this.#entries[index]
    if (!entry) return
    if (outcome === 'notWritable') {
      const message = `the message is not stored: ${refusal ?? 'the log cannot be written'}`
      entry.status = { code: Code.INTERNAL_SERVER_ERROR, message }
    } else {
      entry.status = statusByOutcome[outcome]
      entry.offset = queueOffset
      if (this.#messages[index]?.type === 'TRANSACTION')
        entry.transactionId = transactionIdOf({
          physicalOffset,
          queueOffset,
          brokerName: settings.brokerName,
        })
    }
    this.#countDown(1)
  }

  /** Called when all messages have been passed to the broker. */
  sent(): void {
    this.#countDown(1)
  }

  /** Called instead of `sent` if the broker has refused a message. The later messages fail too. */
  refused(index: number, status: Status): void {
    for (const entry of this.#entries.slice(index)) entry.status = status
    this.#countDown(this.#entries.length - index + 1)
  }

  #countDown(count: number): void {
    this.#pendingCount -= count
    if (this.#pendingCount > 0) return
    const entries = this.#entries
    this.#call.respond(SendMessageResponse, { status: commonStatus(entries), entries })
  }
}
