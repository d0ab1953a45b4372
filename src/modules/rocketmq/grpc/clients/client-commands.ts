import { MqError } from '../../../../base/errors.ts'
import type { Timer } from '../../../../base/host.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { PoppingClient } from '../../../../broker/topics/clients/client-channel.ts'
import type { MessageExt } from '../../../../protocol/message/message-codec.ts'
import type { Draft } from '../codec/codec.ts'
import { Code, type Message } from '../codec/generated/definition.ts'
import type { TelemetryCommand } from '../codec/generated/service.ts'
import { deliveredMessageOf } from '../delivered-message.ts'
import { transactionIdOf } from '../send/transaction-id.ts'
import { quoted } from '../status.ts'
import type { TelemetryStream } from './telemetry-stream.ts'

/** Timeout for a client's reply to a command. Admin tools wait 15 s or longer. */
const RESULT_MS_MAX = 10_000

interface Pending {
  readonly timer: Timer
  resolve(result: TelemetryCommand): void
  reject(error: MqError): void
}

/** The commands that the broker sends to one client. */
export class ClientCommands implements PoppingClient {
  readonly #broker: Broker
  readonly #stream: () => TelemetryStream | undefined
  /** Commands that await the client's reply, by nonce. */
  readonly #pending = new Map<string, Pending>()
  #lastNonce = 0

  constructor(broker: Broker, stream: () => TelemetryStream | undefined) {
    this.#broker = broker
    this.#stream = stream
  }

  /** Asks the producer for a transaction's state. The client responds with EndTransaction. */
  checkTransaction(half: MessageExt): void {
    const { commitLogOffset: physicalOffset, queueOffset } = half
    const transactionId = transactionIdOf({
      physicalOffset,
      queueOffset,
      brokerName: this.#broker.settings.brokerName,
    })
    this.#stream()?.send({
      recoverOrphanedTransactionCommand: { message: this.#messageOf(half), transactionId },
    })
  }

  unsubscribeLite(liteTopic: string): void {
    this.#stream()?.send({ notifyUnsubscribeLiteCommand: { liteTopic } })
  }

  async stackTrace(): Promise<string> {
    const result = await this.#request((nonce) => ({ printThreadStackTraceCommand: { nonce } }))
    if (result.status?.code !== Code.OK) throw refusalOf(result)
    return result.threadStackTrace?.threadStackTrace ?? ''
  }

  async verify(message: MessageExt): Promise<boolean> {
    const result = await this.#request((nonce) => ({
      verifyMessageCommand: { nonce, message: this.#messageOf(message) },
    }))
    const code = result.status?.code
    if (code !== Code.OK && code !== Code.FAILED_TO_CONSUME_MESSAGE) throw refusalOf(result)
    return code === Code.OK
  }

  /** Handles a client's reply: any Telemetry command other than its settings. */
  received(result: TelemetryCommand): void {
    // Some clients echo the command instead of sending a result.
    const { nonce = '' } =
      result.threadStackTrace ?? result.verifyMessageResult ?? result.verifyMessageCommand ?? {}
    this.#removePending(nonce)?.resolve(result)
  }

  /** Fails all pending commands. Called when the client has disconnected. */
  close(): void {
    for (const nonce of [...this.#pending.keys()])
      this.#removePending(nonce)?.reject(new MqError('connectionLost', 'it has disconnected'))
  }

  #request(commandOf: (nonce: string) => Draft<TelemetryCommand>): Promise<TelemetryCommand> {
    const stream = this.#stream()
    if (!stream)
      return Promise.reject(new MqError('connectionLost', 'it has no Telemetry stream at this broker'))
    const nonce = String(++this.#lastNonce)
    stream.send(commandOf(nonce))
    return new Promise((resolve, reject) => {
      const timer = this.#broker.host.clock.after(RESULT_MS_MAX, () => {
        const text = `no result within ${RESULT_MS_MAX / 1000} s. Not all gRPC clients support this`
        this.#removePending(nonce)?.reject(new MqError('timeout', text))
      })
      this.#pending.set(nonce, { timer, resolve, reject })
    })
  }

  #removePending(nonce: string): Pending | undefined {
    const pending = this.#pending.get(nonce)
    this.#pending.delete(nonce)
    pending?.timer.cancel()
    return pending
  }

  #messageOf(message: MessageExt): Draft<Message> {
    return deliveredMessageOf(message, { topic: message.topic, attempt: 1 })
  }
}

function refusalOf({ status }: TelemetryCommand): MqError {
  const reason = status?.message ? `: ${quoted(status.message)}` : '. Not all gRPC clients support this'
  return new MqError('refused', `it has returned the code ${status?.code}${reason}`)
}
