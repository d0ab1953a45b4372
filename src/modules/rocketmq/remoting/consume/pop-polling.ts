import { asQuery, type RequestDeclarations } from '../../../../auth/requests/declaration.ts'
import { onConsumed } from '../../../../auth/requests/rights.ts'
import type { MqError } from '../../../../base/errors.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { ReadPermit } from '../../../../broker/topics/view/read-permit.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import type { RemotingConnection } from '../../../../remoting/remoting-connection.ts'
import type { FastHandler } from '../../../../remoting/request-dispatcher.ts'
import { responseCodeOf } from '../../../../remoting/response-code-of.ts'
import type { NotificationWaiter } from '../../model/pop/pop-notifications.ts'
import { rocketmqModel } from '../../model/rocketmq-model.ts'
import type { SenderPermissions } from '../guard/sender-permissions.ts'

export const popPollingRequests = {
  NOTIFICATION: asQuery(onConsumed('Sub'), { atSlave: 'write', atMember: 'poll', isLongPoll: true }),
} satisfies RequestDeclarations

/** Handles the NOTIFICATION long poll, which responds as soon as there are messages to pop. */
export function popNotificationHandlers(
  broker: Broker,
  senders: SenderPermissions,
): Readonly<Record<number, FastHandler>> {
  const { popNotifications } = broker.feature(rocketmqModel)
  const query: FastHandler = (connection, header) => {
    const request = {
      group: header.requiredText('consumerGroup'),
      topic: header.requiredText('topic'),
      queueId: header.requiredInteger('queueId'),
      isOrdered: header.optionalBoolean('order') ?? false,
      attemptId: header.optionalText('attemptId'),
    }
    const waitMs = header.requiredInteger('pollTime')
    popNotifications.query(
      request,
      waitMs,
      new NotificationResponse(connection, header.opaque, senders.permitOf(connection, header)),
    )
  }
  return { [RequestCode.NOTIFICATION]: query }
}

class NotificationResponse implements NotificationWaiter {
  readonly peer: RemotingConnection
  readonly permit: ReadPermit | undefined
  readonly #opaque: number

  constructor(peer: RemotingConnection, opaque: number, permit: ReadPermit | undefined) {
    this.peer = peer
    this.permit = permit
    this.#opaque = opaque
  }

  notified(hasMessages: boolean, isFull: boolean): void {
    const extFields = { hasMsg: String(hasMessages), pollingFull: String(isFull) }
    this.peer.respond(this.#opaque, { extFields })
  }

  failed(error: MqError): void {
    this.peer.respond(this.#opaque, { code: responseCodeOf(error.kind), remark: error.message })
  }
}
