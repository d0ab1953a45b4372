import { Code } from '../codec/generated/definition.ts'
import { quoted, Refusal } from '../status.ts'

/** Where a half message is stored. A transaction id contains this position, so it stays valid after a restart. */
export interface HalfMessagePosition {
  readonly physicalOffset: number
  readonly queueOffset: number
  readonly brokerName: string
}

export function transactionIdOf({ brokerName, physicalOffset, queueOffset }: HalfMessagePosition): string {
  return `${physicalOffset}-${queueOffset}@${brokerName}`
}

/** @throws Refusal */
export function parseTransactionId(text: string): HalfMessagePosition {
  const [, physicalOffset, queueOffset, brokerName] = /^(\d{1,16})-(\d{1,16})@(.{1,255})$/.exec(text) ?? []
  if (brokerName === undefined)
    throw new Refusal(
      Code.INVALID_TRANSACTION_ID,
      `transaction_id must be that of a transactional send or of a check, got ${quoted(text)}`,
    )
  return { physicalOffset: Number(physicalOffset), queueOffset: Number(queueOffset), brokerName }
}
