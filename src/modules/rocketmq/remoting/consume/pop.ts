import { asTraffic, type RequestDeclarations } from '../../../../auth/requests/declaration.ts'
import { onConsumed } from '../../../../auth/requests/rights.ts'
import type { MqError } from '../../../../base/errors.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { SubscriptionGroupTable } from '../../../../broker/tables/metadata/subscription-group-table.ts'
import type { ReadPermit } from '../../../../broker/topics/view/read-permit.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../../../protocol/frame/response-code.ts'
import type { RemotingConnection } from '../../../../remoting/remoting-connection.ts'
import type { FastHandler } from '../../../../remoting/request-dispatcher.ts'
import { responseCodeOf } from '../../../../remoting/response-code-of.ts'
import { retryLimitOf } from '../../model/pop/check-points/retry-limit.ts'
import type { PopRequest, PopResult } from '../../model/pop/pop-request.ts'
import type { PopWaiter } from '../../model/pop/pop-requests.ts'
import { rocketmqModel } from '../../model/rocketmq-model.ts'
import type { SenderPermissions } from '../guard/sender-permissions.ts'
import { litePopFieldsOf, litePopOf, popFieldsOf, popRequestOf } from './pop-fields.ts'

export const popMessageRequests = {
  POP_MESSAGE: asTraffic(onConsumed('Sub'), { atMember: 'pop', quota: 'pull', isLongPoll: true }),
  POP_LITE_MESSAGE: asTraffic(onConsumed('Sub'), { atMember: 'pop', quota: 'pull', isLongPoll: true }),
} satisfies RequestDeclarations

/**
 * POP_MESSAGE (docs/protocol/requests.md#pop). Measures `pollTime` from the arrival of the request.
 * RocketMQ measures it from `bornTime` and rejects pops that are too old. `bornTime` comes from the
 * client's clock, so a client whose clock is 16 s slow would never get a message.
 */
export function popHandlers(
  broker: Broker,
  senders: SenderPermissions,
): Readonly<Record<number, FastHandler>> {
  const { groups } = broker
  const { lite, popRequests } = broker.feature(rocketmqModel)
  const pop: FastHandler = (connection, header) => {
    const pollMs = header.requiredInteger('pollTime')
    const given = popRequestOf(header, connection.id)
    const isLight = lite.index.has(given.topic)
    const request = isLight ? { ...given, isOrdered: true } : given
    const asked = {
      opaque: header.opaque,
      fieldsOf: popFieldsOf,
      groups: header.optionalBoolean('withRetryLimit') ? groups : undefined,
    }
    const response = new PopResponse(connection, asked, request, senders.permitOf(connection, header))
    if (isLight) lite.pops.fromQueue(request, pollMs, response)
    else popRequests.pop(request, Math.max(pollMs, 0), response)
  }
  const popLite: FastHandler = (connection, header) => {
    const request = litePopOf(header)
    const asked = { opaque: header.opaque, fieldsOf: litePopFieldsOf, groups: undefined }
    const response = new PopResponse(connection, asked, request, senders.permitOf(connection, header))
    lite.pops.forClient(
      header.requiredText('clientId'),
      request,
      header.requiredInteger('pollTime'),
      response,
    )
  }
  return { [RequestCode.POP_MESSAGE]: pop, [RequestCode.POP_LITE_MESSAGE]: popLite }
}

interface PopResponseOptions<Request> {
  readonly fieldsOf: (request: Request, result: PopResult) => Record<string, string>
  readonly opaque: number
  /** The group table; set only if the client has asked for its group's retry limit. */
  readonly groups: SubscriptionGroupTable | undefined
}

/** Writes the response to one pop. */
class PopResponse<Request extends Pick<PopRequest, 'group'>> implements PopWaiter {
  readonly peer: RemotingConnection
  readonly permit: ReadPermit | undefined
  readonly #opaque: number
  readonly #groups: PopResponseOptions<Request>['groups']
  readonly #fieldsOf: PopResponseOptions<Request>['fieldsOf']
  readonly #request: Request

  constructor(
    peer: RemotingConnection,
    { fieldsOf, groups, opaque }: PopResponseOptions<Request>,
    request: Request,
    permit: ReadPermit | undefined,
  ) {
    this.peer = peer
    this.permit = permit
    this.#opaque = opaque
    this.#groups = groups
    this.#fieldsOf = fieldsOf
    this.#request = request
  }

  popped(result: PopResult): void {
    const extFields = this.#fieldsOf(this.#request, result)
    const group = this.#groups?.get(this.#request.group)
    // Report the retry limit only if the group has retry queues; without them, messages sent back are dropped.
    if (group && group.retryQueueNums > 0) extFields.retryLimit = String(retryLimitOf(group))
    this.peer.respond(this.#opaque, {
      code: ResponseCode.SUCCESS,
      remark: 'FOUND',
      extFields,
      body: Buffer.concat(result.bodies),
    })
  }

  missed(result: PopResult, isFull: boolean): void {
    this.peer.respond(this.#opaque, {
      code: isFull ? ResponseCode.POLLING_FULL : ResponseCode.POLLING_TIMEOUT,
      remark: 'NO_MESSAGE_IN_QUEUE',
      extFields: this.#fieldsOf(this.#request, result),
    })
  }

  failed(error: MqError): void {
    this.peer.respond(this.#opaque, { code: responseCodeOf(error.kind), remark: error.message })
  }
}
