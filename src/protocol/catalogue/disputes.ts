import type { EntryKind } from './entry.ts'

/** A conflict: these broker groups keep their own version of a key, or its absence, until an operator chooses. */
export type Dispute = { readonly groups: readonly string[] }

/** The unresolved conflicts between broker groups, by `disputeKey`. */
export const DISPUTES: EntryKind<Dispute> = {
  name: 'dispute',
  read: (fields) => ({ groups: fields.texts('groups') }),
}

export function disputeKey(kind: string, key: string): string {
  return `${kind}:${key}`
}

/** The reverse of `disputeKey`. */
export function parseDisputeKey(key: string): [kind: string, key: string] {
  const at = key.indexOf(':')
  return [key.slice(0, at), key.slice(at + 1)]
}
