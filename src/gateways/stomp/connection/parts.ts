import type { JmsClient } from '../../jms/client/jms-client.ts'

/** Its answer closes the connection. */
export const DISCONNECTED: unique symbol = Symbol('disconnected')

/** The value of a header `receipt`. */
export type Receipt = string | typeof DISCONNECTED

export type Client = JmsClient<Receipt>

/** An estimate of a map entry for the memory budget. */
export function entryBytes(key: string): number {
  return 160 + 2 * key.length
}
