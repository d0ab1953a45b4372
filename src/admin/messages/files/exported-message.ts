import { MqError } from '../../../base/errors.ts'
import { PropertyName } from '../../../protocol/message/message-properties.ts'
import { jsonMembers, jsonText } from '../../formats/json-members.ts'
import { bodyOf, type FileMessage } from '../../formats/message-fields.ts'

/** Only rows of messages have this key. */
export const EXPORT_KEY = 'propertyMap'

const reservedNames: ReadonlySet<string> = new Set(Object.values(PropertyName))

/** Why a line of an export has no body: RocketMQ's producers cannot send such a record. */
export const NO_VALUE =
  'this Kafka record has a null or empty value, which this command cannot send. ' +
  `To copy the topic to another cluster, use ternmq import. To leave such records out: jq -c 'select(.body != "" or .bodyBase64)'`

/**
 * Reads a line of `message export` as a new message. It keeps what the sender has chosen, except a delay.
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
    // beside Base64, the text is only for people
    body: base64 === '' ? bodyOf(textOf('body'), undefined) : bodyOf('', base64),
    flag: Number(textOf('flag')),
    properties: Object.fromEntries(all.filter(([name, value]) => !reservedNames.has(name) && value !== '')),
    ...(tag && { tag }),
    ...(keys.length > 0 && { keys }),
    ...(messageGroup && { messageGroup, hashKey: messageGroup }),
  }
}
