// Distinguishes mqadmin's sends and pulls from those of applications. This runs for each message.

import type { HeaderScan } from '../../../../protocol/frame/header-scan.ts'
import { SystemGroup } from '../../../../protocol/model/names.ts'
import { sendFields } from '../send/send-fields.ts'

const TOOLS_CONSUMER = Buffer.from(SystemGroup.TOOLS_CONSUMER)

/** The producer groups of mqadmin's `queryMsgById -s` and `sendMsgStatus`. */
const RESEND_GROUP = Buffer.from('ReSendMsgById')
const SEND_STATUS_GROUP = Buffer.from('PID_SMSC')

/** mqadmin's `sendMessage`, `checkMsgSendRT` and `clusterRT` use the current time as their producer group. */
const TIME_DIGITS = 13

export function isSendOfTool(header: HeaderScan): boolean {
  const { letter, name } = sendFields.producerGroup
  const short = header.letter(letter)
  const index = short >= 0 ? short : header.find(name)
  if (index < 0) return false
  const at = header.valueAt(index)
  const length = header.valueEnd(index) - at
  if (length === SEND_STATUS_GROUP.length) return header.valueEquals(index, SEND_STATUS_GROUP)
  return (
    length === TIME_DIGITS && (isTimestampText(header.buffer, at) || header.valueEquals(index, RESEND_GROUP))
  )
}

export function isPullOfTool(header: HeaderScan): boolean {
  const index = header.find('consumerGroup')
  return index >= 0 && header.valueEquals(index, TOOLS_CONSUMER)
}

function isTimestampText(buffer: Buffer, from: number): boolean {
  for (let at = from; at < from + TIME_DIGITS; at++) {
    const byte = buffer[at] as number
    if (byte < 48 || byte > 57) return false
  }
  return true
}
