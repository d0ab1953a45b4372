import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { Refusal } from '../../jms/model/refusal.ts'
import { isModified } from '../codec/modified-utf8.ts'
import { Reader } from '../codec/reader.ts'
import { ID_AT } from '../format/stored-head.ts'

/** A list has a blank name, or a name has options. */
const UNREADABLE_NAME = /(^|,)[^!-\uffff]*((temp-)?(queue|topic):\/\/[^!-\uffff]*)?(,|$)|\?/

const reader = new Reader()

/** Consumers get a stored head unchanged, and a Java client closes its connection if it cannot decode one. */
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

/** @returns where its text begins */
function checkString(field: string): number {
  const at = reader.skip(reader.flag() ? reader.uint16() : 0)
  if (!isModified(reader.buffer, at, reader.at))
    throw new Refusal('invalid', `${field} must be modified UTF-8`)
  return at
}
