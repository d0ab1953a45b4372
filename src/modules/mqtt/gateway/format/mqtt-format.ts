import { isUtf8 } from 'node:buffer'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { MessageProperties } from '../../../amqp/model/types/message-format.ts'
import { isValidName, SESSION_FORMAT } from '../../model/types/names.ts'
import { FieldReader, isAllowedText, UINT16_MAX } from '../codec/fields.ts'
import { encodeProperties, readProperties } from '../codec/properties.ts'

const BASE64_PREFIX = 'base64:'

/** The Unicode replacement character, which shows that a header's bytes were not valid UTF-8. */
const REPLACEMENT_CHARACTER = '\ufffd'

/** Reads and writes MQTT 5 properties for the protocol-independent parts of the broker. */
export class MqttFormat {
  readonly id = SESSION_FORMAT
  readonly #reader = new FieldReader()

  /** Decodes a message's properties. If user properties have the same name, the last one wins. */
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
      ...(correlationData && { correlationId: correlationIdOf(correlationData) }),
      ...(responseTopic !== undefined && { replyTo: responseTopic }),
      ...(user && { headers: Object.fromEntries(user) }),
    }
  }

  /** Encodes a message's properties, without those that MQTT cannot carry. Non-string headers become JSON. */
  setProperties(message: QueueMessage, properties: MessageProperties): void {
    const { contentType = '', correlationId = '', headers = {}, replyTo = '' } = properties
    const correlationData = correlationDataOf(correlationId)
    const user = Object.entries(headers)
      .map(([name, value]): [string, string] => [
        name,
        typeof value === 'string' ? value : JSON.stringify(value),
      ])
      .filter((pair) => pair.every(isAllowedText) && !pair[1].includes(REPLACEMENT_CHARACTER))
    message.format = SESSION_FORMAT
    message.setHead(
      encodeProperties({
        ...(contentType && isAllowedText(contentType) && { contentType }),
        ...(isValidName(replyTo) && isAllowedText(replyTo) && { responseTopic: replyTo }),
        ...(correlationId && correlationData.length <= UINT16_MAX && { correlationData }),
        user,
      }),
    )
  }
}

/** Converts Correlation Data to a text id. `correlationDataOf` restores the bytes from a response's id. */
function correlationIdOf(data: Buffer): string {
  return isUtf8(data) ? data.toString() : BASE64_PREFIX + data.toString('base64')
}

function correlationDataOf(id: string): Buffer {
  const decoded = id.startsWith(BASE64_PREFIX) && Buffer.from(id.slice(BASE64_PREFIX.length), 'base64')
  return decoded && correlationIdOf(decoded) === id ? decoded : Buffer.from(id)
}
