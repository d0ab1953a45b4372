import { isUtf8 } from 'node:buffer'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { MessageProperties } from '../../../amqp/model/types/message-format.ts'
import { isValidName, SESSION_FORMAT } from '../../model/types/names.ts'
import { FieldReader, isAllowedText, UINT16_MAX } from '../codec/fields.ts'
import { headWith, readProperties } from '../codec/properties.ts'

const BASE64 = 'base64:'

/** Stands for bytes of a header that are not UTF-8. */
const REPLACED = '\ufffd'

/** The properties of MQTT 5, for the parts of the broker that know no protocol. */
export class MqttFormat {
  readonly id = SESSION_FORMAT
  readonly #reader = new FieldReader()

  /** Of user properties with the same name, the last one counts. */
  propertiesOf({ head, headAt, headEnd }: QueueMessage): MessageProperties {
    if (headAt === headEnd) return {}
    const reader = this.#reader.set(head, headAt, headEnd)
    const { contentType, correlationData, responseTopic, user } = readProperties(
      reader,
      headEnd - headAt,
      'publish',
    )
    return {
      ...(contentType !== undefined && { contentType }),
      ...(correlationData && { correlationId: idOf(correlationData) }),
      ...(responseTopic !== undefined && { replyTo: responseTopic }),
      ...(user && { headers: Object.fromEntries(user) }),
    }
  }

  /** Leaves out what MQTT cannot carry. Headers that are not strings become JSON. */
  setProperties(message: QueueMessage, properties: MessageProperties): void {
    const { contentType = '', correlationId = '', headers = {}, replyTo = '' } = properties
    const correlationData = dataOf(correlationId)
    const user = Object.entries(headers)
      .map(([name, value]): [string, string] => [
        name,
        typeof value === 'string' ? value : JSON.stringify(value),
      ])
      .filter((pair) => pair.every(isAllowedText) && !pair[1].includes(REPLACED))
    message.format = SESSION_FORMAT
    message.setHead(
      headWith({
        ...(contentType && isAllowedText(contentType) && { contentType }),
        ...(isValidName(replyTo) && isAllowedText(replyTo) && { responseTopic: replyTo }),
        ...(correlationId && correlationData.length <= UINT16_MAX && { correlationData }),
        user,
      }),
    )
  }
}

/** A correlation id is text. `dataOf` restores the bytes from that of a response. */
function idOf(data: Buffer): string {
  return isUtf8(data) ? data.toString() : BASE64 + data.toString('base64')
}

function dataOf(id: string): Buffer {
  const decoded = id.startsWith(BASE64) && Buffer.from(id.slice(BASE64.length), 'base64')
  return decoded && idOf(decoded) === id ? decoded : Buffer.from(id)
}
