import type { Kind } from './entry.ts'

/** These groups keep their own version of a key, or its absence, until an operator chooses one. */
export type Dispute = { readonly groups: readonly string[] }

/** By `disputeKey`. */
export const DISPUTES: Kind<Dispute> = {
  name: 'dispute',
  read: (fields) => ({ groups: fields.texts('groups') }),
}

export function disputeKey(kind: string, key: string): string {
  return `${kind}:${key}`
}

/** The reverse of `disputeKey`. */
export function disputedBy(key: string): [kind: string, key: string] {
  const at = key.indexOf(':')
  return [key.slice(0, at), key.slice(at + 1)]
}
