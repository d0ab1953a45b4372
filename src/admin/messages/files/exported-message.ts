import { MqError } from '../../../base/errors.ts'
import { PropertyName } from '../../../protocol/message/message-properties.ts'
import { jsonMembers, jsonText } from '../../formats/json-members.ts'
import { bodyOf, type FileMessage } from '../../formats/message-fields.ts'

/** The JSON key that identifies a line as an exported message. */
export const EXPORT_KEY = 'propertyMap'

const reservedNames: ReadonlySet<string> = new Set(Object.values(PropertyName))

/** The error text for an exported record with a null value, which RocketMQ producers cannot send. */
export const NO_VALUE =
  'this Kafka record has a null or empty value, which this command cannot send. ' +
  `To copy the topic to another cluster, use ternmq import. To leave such records out: jq -c 'select(.body != "" or .bodyBase64)'`

/**
 * Parses a line of `message export` as a new message. Keeps what the original sender set, except a delay.
 * @throws MqError invalidParameter
 */
export function exportedMessage(members: ReadonlyMap<string, string>): FileMessage {
  if (members.get('isBodyCut') === 'true' || members.get('isBodyCompressed') === 'true')
    throw new MqError('invalidParameter', 'the line does not have the whole body of its message')
  const textOf = (name: string): string => jsonText(members.get(name) ?? 'null')
  const all = jsonMembers(members.get(EXPORT_KEY) ?? '{}', EXPORT_KEY).map(
    ([name, value]) => [name, jsonText(value)] as const,
  )
  const [tag, base64, keys] = [textOf('tag'), textOf('bodyBase64'), textOf('keys').split(' ').filter(Boolean)]
  if (base64 === '' && textOf('body') === '') throw new MqError('invalidParameter', NO_VALUE)
  const messageGroup = all.find(([name]) => name === PropertyName.SHARDING_KEY)?.[1]
  return {
    // If the line has a Base64 body, its text body is only for display.
    body: base64 === '' ? bodyOf(textOf('body'), undefined) : bodyOf('', base64),
    flag: Number(textOf('flag')),
    properties: Object.fromEntries(all.filter(([name, value]) => !reservedNames.has(name) && value !== '')),
    ...(tag && { tag }),
    ...(keys.length > 0 && { keys }),
    ...(messageGroup && { messageGroup, hashKey: messageGroup }),
  }
}
