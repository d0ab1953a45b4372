import type { Broker } from '../../../../broker/broker.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { Request } from '../../../../protocol/frame/request.ts'
import { amqpModel } from '../../model/amqp-model.ts'
import { BROWSED_BYTES_MAX, type MessageContent } from '../../model/types/vhost-reports.ts'
import { readCount } from './vhost-fields.ts'

/** The number of body bytes to return. One extra byte shows whether the cut splits a character. */
export function shownBytesOf(request: Request): number {
  return (readCount(request, 'bodyBytes', BROWSED_BYTES_MAX) ?? BROWSED_BYTES_MAX) + 1
}

export function contentOf(broker: Broker, stored: QueueMessage, shownBytes: number): MessageContent {
  const { vhosts } = broker.feature(amqpModel)
  const message = vhosts.formats.toDefaultFormat(stored)
  const { body, bodyAt, bodyBytes, format } = message
  return {
    properties: { ...vhosts.formats.headOf(format).propertiesOf(message) },
    bodyBase64: body.toString('base64', bodyAt, bodyAt + Math.min(bodyBytes, shownBytes)),
    bodyBytes,
  }
}
