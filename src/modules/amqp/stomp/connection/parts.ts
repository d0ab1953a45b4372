import type { JmsClient } from '../../jms/client/jms-client.ts'

/** A pending reply: the value of a `receipt` header, or a callback that runs after the earlier receipts. */
export type Receipt = string | (() => void)

export type Client = JmsClient<Receipt>

/** Estimates the size of a map entry, for the memory budget. */
export function entryBytes(key: string): number {
  return 160 + 2 * key.length
}
