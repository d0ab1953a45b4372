import { storedGroupNameOf, storedTopicNameOf } from '../../../protocol/model/written-names.ts'
import type { QuotaDirection, QuotaKind, QuotaRate, QuotaRule } from './quota-rules.ts'

/** Finds the rate for a name: that of its own rule, or else that of the longest prefix. */
export class QuotaRates {
  readonly #ofNames = new Map<string, QuotaRate>()
  /** The rates of the prefix rules, longest prefix first. */
  readonly #ofPrefixes: readonly { readonly prefix: string; readonly rate: QuotaRate }[]

  constructor(rules: readonly QuotaRule[]) {
    const ofPrefixes = new Map<string, QuotaRate>()
    for (const rule of rules) {
      const isPrefix = rule.name.endsWith('*')
      const name = isPrefix ? rule.name.slice(0, -1) : rule.name
      const table = isPrefix ? ofPrefixes : this.#ofNames
      for (const spelling of [name, resolvedNameOf(rule.kind, name)]) {
        const key = keyOf(rule.direction, rule.kind, spelling)
        // If two rules apply to one name, as for a Kafka name and its alias, use the lower limits.
        const { bytes, messages } = table.get(key) ?? rule
        table.set(key, { messages: Math.min(messages, rule.messages), bytes: Math.min(bytes, rule.bytes) })
      }
    }
    this.#ofPrefixes = [...ofPrefixes]
      .map(([prefix, rate]) => ({ prefix, rate }))
      .sort((one, other) => other.prefix.length - one.prefix.length)
  }

  /** Returns the rate that applies to a name. @param key a result of `keyOf` */
  get(key: string): QuotaRate | undefined {
    const own = this.#ofNames.get(key)
    if (own) return own
    for (const { prefix, rate } of this.#ofPrefixes) if (key.startsWith(prefix)) return rate
    return undefined
  }
}

export function keyOf(direction: QuotaDirection, kind: QuotaKind, name: string): string {
  return `${direction} ${kind}:${name}`
}

function resolvedNameOf(kind: QuotaKind, written: string): string {
  if (kind === 'topic') return storedTopicNameOf(written)
  return kind === 'group' ? storedGroupNameOf(written) : written
}
