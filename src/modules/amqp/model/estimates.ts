import { hasWildcard } from './routing/topic-trie.ts'

/** Estimates of the memory of a virtual host and of its definitions, for the budget. */
export const HOST_BYTES = 8192

/** A table takes more memory than its text, and a compiled selector or pattern much more. */
const BYTES_PER_CHARACTER = { table: 4, compiled: 32 } as const

export function exchangeBytesOf(exchange: object | undefined): number {
  return exchange ? BYTES_PER_CHARACTER.table * JSON.stringify(exchange).length : 0
}

export function policyBytesOf(policy: object | undefined): number {
  return policy ? BYTES_PER_CHARACTER.compiled * JSON.stringify(policy).length : 0
}

/** Each word of a key with wildcards can have a node in a trie. */
export function bindingBytesOf(key: string, argumentsText: string): number {
  const perCharacter = BYTES_PER_CHARACTER[argumentsText.includes('x-jms-selector') ? 'compiled' : 'table']
  const nodeBytes = hasWildcard(key) ? 256 * key.split('.').length : 0
  return 224 + key.length + nodeBytes + perCharacter * argumentsText.length
}
