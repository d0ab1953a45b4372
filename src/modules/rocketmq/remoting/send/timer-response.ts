import type { AppendOutcome, AppendWaiter } from '../../../../broker/send/message-sender.ts'
import { type RecallHandle, recallHandleText } from '../../../../protocol/message/recall-handle.ts'
import type { RemotingConnection } from '../../../../remoting/remoting-connection.ts'
import { refuseSend, type SendResponseWriter, sendCodeOf, sendErrorFields } from './send-responses.ts'

/** Sends the response for one timer message, including the handle to recall it. */
export class TimerResponse implements AppendWaiter {
  readonly #connection: RemotingConnection
  readonly #writer: SendResponseWriter
  readonly #opaque: number
  readonly #handle: Omit<RecallHandle, 'brokerName'>

  constructor(
    connection: RemotingConnection,
    writer: SendResponseWriter,
    opaque: number,
    handle: Omit<RecallHandle, 'brokerName'>,
  ) {
    this.#connection = connection
    this.#writer = writer
    this.#opaque = opaque
    this.#handle = handle
  }

  appended(
    outcome: AppendOutcome,
    _token: number,
    queueId: number,
    queueOffset: number,
    physicalOffset: number,
  ): void {
    const connection = this.#connection
    connection.onWaitEnd()
    if (connection.isClosed) return
    if (outcome === 'notWritable') {
      refuseSend(connection, this.#opaque, this.#writer)
      return
    }
    const { broker } = this.#writer
    const { brokerName } = broker.settings
    connection.respond(this.#opaque, {
      code: sendCodeOf(outcome),
      extFields: {
        ...sendErrorFields(broker),
        queueId: String(queueId),
        transactionId: this.#handle.messageId,
        msgId: this.#writer.messageId(physicalOffset),
        queueOffset: String(queueOffset),
        recallHandle: recallHandleText({ ...this.#handle, brokerName }),
      },
    })
  }
}
