import { MqError } from '../../../../base/errors.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { Request } from '../../../../protocol/frame/request.ts'
import type { MessageTest } from '../../model/access/read-filter.ts'
import { publishOne } from '../../model/access/vhost-publish.ts'
import type { MessageProperties } from '../../model/types/message-format.ts'
import { DEMAND_SHIFT, REFUSED, ROUTED } from '../../model/types/outcome.ts'
import {
  type BrowsedMessage,
  DEFAULT_EXCHANGE,
  PAGE_BYTES_MAX,
  type VhostPage,
} from '../../model/types/vhost-reports.ts'
import type { VhostOperations } from './admin-request.ts'
import { contentOf, shownBytesOf } from './message-content.ts'
import { exchangeOf, nameOf, readCount, readShortString, tableOf } from './vhost-fields.ts'
import { rangeOf } from './vhost-page.ts'

const PERSISTENT = 2

/** The most messages in one browse response, because all their properties are decoded in one turn. */
const MESSAGES_MAX = 100

export const messageOperations: VhostOperations<'TERN_BROWSE_QUEUE' | 'TERN_PUBLISH'> = {
  async TERN_BROWSE_QUEUE(request, adminRequest): Promise<VhostPage<BrowsedMessage>> {
    const [{ host, permit }, name] = [adminRequest.openVhost(), nameOf(request, 'queue')]
    permit.require('read', 'queue', name)
    const queue = host.queues.get(name, adminRequest.queueUser)
    if (host.queues.typeOf(queue) === 'stream')
      throw new MqError(
        'invalidParameter',
        `${name} is a stream: read it with a consumer, which deletes nothing`,
      )
    const { queues } = adminRequest.broker
    const { countMax, skip } = rangeOf(request)
    const shownBytes = shownBytesOf(request)
    const range = { skip, countMax: Math.min(countMax, MESSAGES_MAX), bytesMax: PAGE_BYTES_MAX }
    const { readable } = permit
    const { found, total = queues.statusOf(queue).ready } = readable
      ? await browseReadable((part) => queues.browse(queue, part), range, readable)
      : { found: await queues.browse(queue, range) }
    const items: BrowsedMessage[] = []
    let bytes = 0
    for (const { isRedelivered, message: stored } of found) {
      // Check the size again: a decompressed body is larger than the queue engine has counted.
      if (bytes > PAGE_BYTES_MAX) break
      const message = adminRequest.amqp.vhosts.formats.toDefaultFormat(stored)
      bytes += message.bodyBytes
      items.push({
        exchange: message.exchange || DEFAULT_EXCHANGE,
        routingKey: message.key,
        isRedelivered,
        storedMs: message.storedMs,
        ...contentOf(adminRequest.broker, message, shownBytes),
      })
    }
    return { items, total }
  },

  async TERN_PUBLISH(request, adminRequest) {
    const { host, permit } = adminRequest.openVhost()
    const [exchange, key] = [exchangeOf(request), readShortString(request, 'routingKey')]
    adminRequest.requirePort()
    const properties = propertiesOf(request)
    const outcome = publishOne(adminRequest, permit, { exchange, key, properties, body: request.body })
    if (outcome & REFUSED)
      throw new MqError('refused', 'a full queue has refused the message. Its other queues have it')
    const demands = outcome >> DEMAND_SHIFT
    if (demands !== 0) await adminRequest.broker.queues.stored(demands)
    if (outcome & ROUTED) return {}
    const missing = exchange === '' ? `no queue '${key}'` : `no binding of exchange '${exchange}' matches`
    throw new MqError('notFound', `${missing} in vhost '${host.name}', so the message was not stored`)
  },
}

/** Browses as if the queue had only the messages that the user may get. `total` is known at the queue's end. */
async function browseReadable<Item extends { readonly message: QueueMessage }>(
  browse: (part: typeof range) => Promise<readonly Item[]>,
  range: Readonly<Record<'bytesMax' | 'countMax' | 'skip', number>>,
  readable: MessageTest,
): Promise<{ found: readonly Item[]; total?: number }> {
  for (let [skip, seen] = [0, 0]; ; ) {
    const page = await browse({ ...range, skip, countMax: MESSAGES_MAX })
    if (page.length === 0) return { found: [], total: seen }
    const own = page.filter(({ message }) => readable(message))
    if (seen + own.length > range.skip)
      return { found: own.slice(range.skip - seen).slice(0, range.countMax) }
    skip += page.length
    seen += own.length
  }
}

function propertiesOf(request: Request): MessageProperties {
  const [priority, ttlMs] = [readCount(request, 'priority', 255), readCount(request, 'ttlMs')]
  const properties: MessageProperties = {
    deliveryMode: PERSISTENT,
    ...(request.optionalText('headers') && { headers: tableOf(request, 'headers') }),
    ...(priority !== undefined && { priority }),
    ...(ttlMs !== undefined && { expiration: String(ttlMs) }),
  }
  for (const name of ['contentType', 'messageId', 'correlationId', 'replyTo'] as const)
    if (request.optionalText(name)) properties[name] = readShortString(request, name)
  return properties
}
