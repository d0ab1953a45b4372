import { MqError } from '../../../../base/errors.ts'
import type { Request } from '../../../../protocol/frame/request.ts'
import { publishOne } from '../../model/access/host-publish.ts'
import {
  type BrowsedMessage,
  DEFAULT_EXCHANGE,
  type HostPage,
  PAGE_BYTES_MAX,
} from '../../model/types/host-reports.ts'
import type { MessageProperties } from '../../model/types/message-format.ts'
import { DEMAND_SHIFT, REFUSED, ROUTED } from '../../model/types/outcome.ts'
import { countOf, exchangeOf, nameOf, shortOf, tableOf } from './host-fields.ts'
import { rangeOf } from './host-page.ts'
import { contentOf, shownBytesOf } from './message-content.ts'
import type { HostOperations } from './visit.ts'

const PERSISTENT = 2

/** Of one response. The properties of all are decoded in one turn. */
const MESSAGES_MAX = 100

export const messageOperations: HostOperations<'TERN_BROWSE_QUEUE' | 'TERN_PUBLISH'> = {
  async TERN_BROWSE_QUEUE(request, visit): Promise<HostPage<BrowsedMessage>> {
    const [{ host, permit }, name] = [visit.enter(), nameOf(request, 'queue')]
    permit.require('read', 'queue', name)
    const queue = host.queues.get(name, visit.queueUser)
    if (host.queues.typeOf(queue) === 'stream')
      throw new MqError(
        'invalidParameter',
        `${name} is a stream: read it with a consumer, which deletes nothing`,
      )
    const { queues } = visit.broker
    const { countMax, skip } = rangeOf(request)
    const shownBytes = shownBytesOf(request)
    const found = await queues.browse(queue, {
      skip,
      countMax: Math.min(countMax, MESSAGES_MAX),
      bytesMax: PAGE_BYTES_MAX,
    })
    const items: BrowsedMessage[] = []
    let bytes = 0
    for (const { isRedelivered, message: stored } of found) {
      // a compressed body is larger than the engine has counted
      if (bytes > PAGE_BYTES_MAX) break
      const message = visit.amqp.hosts.formats.plain(stored)
      bytes += message.bodyBytes
      items.push({
        exchange: message.exchange || DEFAULT_EXCHANGE,
        routingKey: message.key,
        isRedelivered,
        storedMs: message.storedMs,
        ...contentOf(visit.broker, message, shownBytes),
      })
    }
    return { items, total: queues.statusOf(queue).ready }
  },

  async TERN_PUBLISH(request, visit) {
    const { host, permit } = visit.enter()
    const [exchange, key] = [exchangeOf(request), shortOf(request, 'routingKey')]
    visit.requirePort()
    const properties = propertiesOf(request)
    const outcome = publishOne(visit, permit, { exchange, key, properties, body: request.body })
    if (outcome & REFUSED)
      throw new MqError('refused', 'a full queue has refused the message. Its other queues have it')
    const demands = outcome >> DEMAND_SHIFT
    if (demands !== 0) await visit.broker.queues.stored(demands)
    if (outcome & ROUTED) return {}
    const missing = exchange === '' ? `no queue '${key}'` : `no binding of exchange '${exchange}' matches`
    throw new MqError('notFound', `${missing} in vhost '${host.name}', so the message was not stored`)
  },
}

function propertiesOf(request: Request): MessageProperties {
  const [priority, ttlMs] = [countOf(request, 'priority', 255), countOf(request, 'ttlMs')]
  const properties: MessageProperties = {
    deliveryMode: PERSISTENT,
    ...(request.optionalText('headers') && { headers: tableOf(request, 'headers') }),
    ...(priority !== undefined && { priority }),
    ...(ttlMs !== undefined && { expiration: String(ttlMs) }),
  }
  for (const name of ['contentType', 'messageId', 'correlationId', 'replyTo'] as const)
    if (request.optionalText(name)) properties[name] = shortOf(request, name)
  return properties
}
