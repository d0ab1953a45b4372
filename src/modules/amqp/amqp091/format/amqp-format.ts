import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { byteAt } from '../../../../protocol/bytes/big-endian.ts'
import { deathSummaryHeaders } from '../../model/formats/jms-deaths.ts'
import type { Death, MessageFormat, MessageProperties } from '../../model/types/message-format.ts'
import { isList, isTable, NO_FIELDS, type Table, Timestamp } from '../../model/types/table.ts'
import { invalidRequest } from '../../model/types/vhost-error.ts'
import { AmqpError } from '../codec/amqp-error.ts'
import type { TableChanges } from '../codec/field-table.ts'
import { FRAME_BYTES_MAX } from '../codec/frames.ts'
import { headWith, readProperties } from '../codec/properties.ts'
import { WireReader } from '../codec/wire-reader.ts'
import { SHORTSTR_BYTES_MAX } from '../codec/wire-writer.ts'
import { changedHead, FORMAT_ID, HeadScan, keysOf } from './head-scan.ts'

/** Flag in a stored message: the broker wrote its `x-death` header. A client's own `x-death` is never extended. */
const HAS_BROKER_DEATH_HEADER = 2

/** The limit for encoded properties, which must fit into one header frame. */
const HEAD_BYTES_MAX = FRAME_BYTES_MAX - 20

/** Reads and writes AMQP 0-9-1 properties for the protocol-independent parts of the broker. */
export class AmqpFormat implements MessageFormat {
  readonly id = FORMAT_ID
  readonly #scan = new HeadScan()

  headersOf(message: QueueMessage): Table {
    return this.propertiesOf(message).headers ?? NO_FIELDS
  }

  propertiesOf({ head, headAt, headEnd }: QueueMessage): MessageProperties {
    return readProperties(new WireReader(head, headAt, headEnd))
  }

  setProperties(message: QueueMessage, properties: MessageProperties): void {
    for (const [name, value] of Object.entries(properties))
      if (typeof value === 'string' && Buffer.byteLength(value) > SHORTSTR_BYTES_MAX)
        throw invalidRequest(`the property ${name} has more than ${SHORTSTR_BYTES_MAX} bytes`)
    message.setHead(headWith(properties))
    if (message.headEnd > HEAD_BYTES_MAX)
      throw invalidRequest(`the properties have more than ${HEAD_BYTES_MAX} bytes`)
    try {
      this.#scan.apply(message)
    } catch (error) {
      throw error instanceof AmqpError ? invalidRequest(error.message) : error
    }
  }

  putHeaders(message: QueueMessage, headers: TableChanges): void {
    message.setHead(changedHead(message, { headers }))
  }

  deadLetterHead(cause: Death, message: QueueMessage): Buffer {
    const { queue, reason, timeMs } = cause
    const { exchange, key, moreKeys } = message
    const { expiration, headers = NO_FIELDS } = this.propertiesOf(message)
    const listed =
      byteAt(message.head, message.headAt + 1) & HAS_BROKER_DEATH_HEADER ? headers['x-death'] : undefined
    const deaths = isList(listed) ? listed.filter(isTable) : []
    const same = deaths.find((each) => each.queue === queue && each.reason === reason)
    // Ignore a stale CC header: as in RabbitMQ, it stays after a dead-letter routing key has replaced its keys.
    const copies = moreKeys.length > 0 && isList(headers.CC) ? keysOf('CC', headers.CC) : []
    const death: Table = same
      ? { ...same, count: Number(same.count) + 1 }
      : {
          ...(expiration !== undefined && { 'original-expiration': expiration }),
          ...{ count: 1, reason, queue, time: new Timestamp(Math.floor(timeMs / 1000)), exchange },
          'routing-keys': [key, ...copies],
        }
    const head = changedHead(message, {
      expiration: undefined,
      headers: {
        'x-death': [death, ...deaths.filter((each) => each !== same)],
        ...deathSummaryHeaders(cause, message, deaths.length === 0),
      },
    })
    trustDeathHeader(head)
    return head
  }
}

/** Marks the `x-death` header as written by a broker, so that later deaths extend it. */
export function trustDeathHeader(head: Buffer): void {
  head[1] = byteAt(head, 1) | HAS_BROKER_DEATH_HEADER
}
