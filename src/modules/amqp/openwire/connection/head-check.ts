import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { Refusal } from '../../jms/model/refusal.ts'
import { isModified } from '../codec/modified-utf8.ts'
import { Reader } from '../codec/reader.ts'
import { ID_AT } from '../format/stored-head.ts'

/** Matches destination names that a Java client cannot parse: a blank list item, or options after `?`. */
const UNREADABLE_NAME = /(^|,)[^!-\uffff]*((temp-)?(queue|topic):\/\/[^!-\uffff]*)?(,|$)|\?/

const reader = new Reader()

/** Validates a head. Consumers get it unchanged, and a Java client disconnects if it cannot decode it. */
export function checkHead({ head, headAt, headEnd }: QueueMessage): void {
  reader.set(head, headAt + ID_AT, headEnd)
  checkString('JMSMessageID')
  reader.type()
  checkString('the producer id')
  reader.skip(24)
  checkString('JMSXGroupID')
  reader.skip(4)
  checkString('JMSCorrelationID')
  reader.skip(10)
  if (
    reader.type() !== 0 &&
    UNREADABLE_NAME.test(head.toString('latin1', checkString('JMSReplyTo'), reader.at))
  )
    throw new Refusal('destination', "a name in JMSReplyTo must not be blank, or have a '?'")
  reader.skip(8)
  checkString('JMSType')
}

/** Validates and skips a string field. @returns the offset of its text */
function checkString(field: string): number {
  const at = reader.skip(reader.flag() ? reader.uint16() : 0)
  if (!isModified(reader.buffer, at, reader.at))
    throw new Refusal('invalid', `${field} must be modified UTF-8`)
  return at
}
