import { MqError } from '../../../base/errors.ts'
import { PropertyName } from '../../../protocol/message/message-properties.ts'
import type { PropertyScan } from '../../../protocol/message/property-scan.ts'
import { compressionOf, MessageSysFlag } from '../../../protocol/message/sys-flag.ts'
import type { IncomingMessage } from './incoming-message.ts'

/**
 * Checks the numeric fields of a message. With a wrong value the message would be stored and
 * acknowledged, but no consumer would receive it.
 * @param scan the message's properties
 * @throws MqError messageIllegal
 */
export function checkNumericFields(
  { flag, reconsumeTimes, sysFlag, isCommitted }: IncomingMessage,
  scan: PropertyScan,
): void {
  if ((flag | 0) !== flag) refuse('flag', flag, 'is not a 32-bit integer')
  if ((reconsumeTimes | 0) !== reconsumeTimes)
    refuse('reconsumeTimes', reconsumeTimes, 'is not a 32-bit integer')
  if (sysFlag === 0) return
  if ((sysFlag | 0) !== sysFlag || sysFlag < 0)
    refuse('sysFlag', sysFlag, 'is not a valid combination of flags')
  if (compressionOf(sysFlag) === undefined) refuse('sysFlag', sysFlag, 'has an unknown compression type')
  const transaction = sysFlag & MessageSysFlag.TRANSACTION_MASK
  if (transaction === 0 || transaction === MessageSysFlag.TRANSACTION_COMMIT || isCommitted) return
  // The store hides a half message by its flag, but the transaction code uses the property, so both must agree.
  const mark = scan.find(PropertyName.TRAN_MSG)
  if (mark < 0 || !scan.isWord(mark, 'true'))
    refuse('sysFlag', sysFlag, `marks a transaction, but the property ${PropertyName.TRAN_MSG} is not true`)
}

function refuse(name: string, value: number, what: string): never {
  throw new MqError('messageIllegal', `${name} ${value} ${what}`)
}
