import { hasWildcard } from './routing/topic-trie.ts'

/** The estimated size of an empty virtual host, for the memory budget. */
export const VHOST_BYTES = 8192

/** Estimated memory per character of JSON: for a decoded table, and for a compiled selector or pattern. */
const BYTES_PER_CHARACTER = { table: 4, compiled: 32 } as const

export function exchangeBytesOf(exchange: object | undefined): number {
  return exchange ? BYTES_PER_CHARACTER.table * JSON.stringify(exchange).length : 0
}

export function policyBytesOf(policy: object | undefined): number {
  return policy ? BYTES_PER_CHARACTER.compiled * JSON.stringify(policy).length : 0
}

/** Estimates a binding's memory. Each word of a wildcard key can add a trie node. */
export function bindingBytesOf(key: string, argumentsText: string): number {
  const perCharacter = BYTES_PER_CHARACTER[argumentsText.includes('x-jms-selector') ? 'compiled' : 'table']
  const nodeBytes = hasWildcard(key) ? 256 * key.split('.').length : 0
  return 224 + key.length + nodeBytes + perCharacter * argumentsText.length
}
