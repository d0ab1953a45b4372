import type { JmsClient } from '../../jms/client/jms-client.ts'

/** The value of a header `receipt`, or a function that is called after the earlier receipts. */
export type Receipt = string | (() => void)

export type Client = JmsClient<Receipt>

/** An estimate of a map entry for the memory budget. */
export function entryBytes(key: string): number {
  return 160 + 2 * key.length
}
