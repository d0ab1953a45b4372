import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { byteAt } from '../../../../protocol/bytes/big-endian.ts'
import { summaryOf } from '../../model/formats/jms-deaths.ts'
import { unmet } from '../../model/types/host-error.ts'
import type { Death, MessageFormat, MessageProperties } from '../../model/types/message-format.ts'
import { isList, isTable, NO_FIELDS, type Table, Timestamp } from '../../model/types/table.ts'
import { AmqpError } from '../codec/amqp-error.ts'
import type { TableChanges } from '../codec/field-table.ts'
import { FRAME_BYTES_MAX } from '../codec/frames.ts'
import { headWith, readProperties } from '../codec/properties.ts'
import { WireReader } from '../codec/wire-reader.ts'
import { SHORTSTR_BYTES_MAX } from '../codec/wire-writer.ts'
import { changedHead, FORMAT_ID, HeadScan, keysOf } from './head-scan.ts'

/** One of `SPARE_FLAGS`: the broker has written `x-death`. Like RabbitMQ 4, it does not continue that of a client. */
const HAS_DIED = 2

/** A header frame cannot be split. */
const HEAD_BYTES_MAX = FRAME_BYTES_MAX - 20

/** The heads of AMQP 0-9-1, for the parts of the broker that know no protocol. */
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
        throw unmet(`the property ${name} has more than ${SHORTSTR_BYTES_MAX} bytes`)
    message.setHead(headWith(properties))
    if (message.headEnd > HEAD_BYTES_MAX) throw unmet(`the properties have more than ${HEAD_BYTES_MAX} bytes`)
    try {
      this.#scan.apply(message)
    } catch (error) {
      throw error instanceof AmqpError ? unmet(error.message) : error
    }
  }

  putHeaders(message: QueueMessage, headers: TableChanges): void {
    message.setHead(changedHead(message, { headers }))
  }

  headAfter(cause: Death, message: QueueMessage): Buffer {
    const { queue, reason, timeMs } = cause
    const { exchange, key, moreKeys } = message
    const { expiration, headers = NO_FIELDS } = this.propertiesOf(message)
    const listed = byteAt(message.head, message.headAt + 1) & HAS_DIED ? headers['x-death'] : undefined
    const deaths = isList(listed) ? listed.filter(isTable) : []
    const same = deaths.find((each) => each.queue === queue && each.reason === reason)
    // as in RabbitMQ, the header stays when a dead-letter routing key replaces its keys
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
        ...summaryOf(cause, message, deaths.length === 0),
      },
    })
    continueDeaths(head)
    return head
  }
}

/** Marks the `x-death` of a head as written by a broker. */
export function continueDeaths(head: Buffer): void {
  head[1] = byteAt(head, 1) | HAS_DIED
}
