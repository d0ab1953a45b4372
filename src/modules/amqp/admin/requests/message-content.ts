import type { Broker } from '../../../../broker/broker.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { Request } from '../../../../protocol/frame/request.ts'
import { amqpModel } from '../../model/amqp-model.ts'
import { BROWSED_BYTES_MAX, type MessageContent } from '../../model/types/host-reports.ts'
import { countOf } from './host-fields.ts'

/** One more byte shows whether the cut is inside a character. */
export function shownBytesOf(request: Request): number {
  return (countOf(request, 'bodyBytes', BROWSED_BYTES_MAX) ?? BROWSED_BYTES_MAX) + 1
}

export function contentOf(broker: Broker, stored: QueueMessage, shownBytes: number): MessageContent {
  const { hosts } = broker.feature(amqpModel)
  const message = hosts.formats.plain(stored)
  const { body, bodyAt, bodyBytes, format } = message
  return {
    properties: { ...hosts.formats.headOf(format).propertiesOf(message) },
    bodyBase64: body.toString('base64', bodyAt, bodyAt + Math.min(bodyBytes, shownBytes)),
    bodyBytes,
  }
}
