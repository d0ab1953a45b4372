import { MqError } from '../../../base/errors.ts'
import type { FormatFeature } from '../../../base/release.ts'
import { sizeBytesOf } from '../../../base/written/amounts.ts'

/** Direction that a quota limits: messages from producers, or messages to consumers. */
export type QuotaDirection = 'send' | 'pull'

/** What the messages are counted by: client (its user, or its address without authentication), group or topic. */
export type QuotaKind = 'client' | 'group' | 'topic'

/** Limits per second; Infinity: no limit. */
export interface QuotaRate {
  readonly messages: number
  readonly bytes: number
}

/** Rate for one name, or for each name without a rule of its own. */
export interface QuotaRule extends QuotaRate {
  readonly direction: QuotaDirection
  readonly kind: QuotaKind
  /** The name as written in the rule. A trailing `*` matches every name with that prefix. */
  readonly name: string
}

/** The format feature for `pull client:` rules. Older releases do not start with such a rule in stored settings. */
const CLIENT_PULL_QUOTAS: FormatFeature = { name: 'client-pull-quotas', level: 4 }

const RULES_MAX = 1000

const RULE_PATTERN = /^(send|pull) (client|group|topic):(\S{1,255})((?: [\w.]{1,18}\/s){1,2})$/

/**
 * Parses rules such as `send topic:orders 1000/s 4MiB/s; send client:* 200/s; pull group:billing
 * 10MiB/s`, separated by semicolons.
 * @throws MqError badSetting that shows the invalid rule
 */
export function parseQuotaRules(text: string): QuotaRule[] {
  const parts = text
    .split(';')
    .map((part) => part.trim().replace(/\s+/g, ' '))
    .filter((part) => part !== '')
  if (parts.length > RULES_MAX)
    throw new MqError(
      'badSetting',
      `quotas: there are ${parts.length} rules, but at most ${RULES_MAX} are allowed`,
    )
  const rules = parts.map(parseRule)
  const seen = new Set<string>()
  for (const { direction, kind, name } of rules) {
    const key = `${direction} ${kind}:${name}`
    if (seen.has(key)) throw new MqError('badSetting', `quotas: there is more than one quota for ${key}`)
    seen.add(key)
  }
  return rules
}

/** Returns the format feature that these rules need before they are stored, if any. */
export function featureOfQuotas(text: string): FormatFeature | undefined {
  const isNew = parseQuotaRules(text).some(({ direction, kind }) => direction === 'pull' && kind === 'client')
  return isNew ? CLIENT_PULL_QUOTAS : undefined
}

function parseRule(text: string): QuotaRule {
  const [, direction, kind, name = '', ratesText = ''] = RULE_PATTERN.exec(text) ?? []
  const rate = ratesOf(ratesText.trim().split(' '))
  if (direction === undefined || kind === undefined || !rate) {
    throw new MqError(
      'badSetting',
      `quotas: "${text.slice(0, 100)}" is not a quota. Use send|pull client|group|topic:name 100/s 1MiB/s`,
    )
  }
  return { direction: direction as QuotaDirection, kind: kind as QuotaKind, name, ...rate }
}

/** @returns undefined if a rate is 0 or given twice */
function ratesOf(texts: readonly string[]): QuotaRate | undefined {
  const rate: { messages?: number; bytes?: number } = {}
  for (const text of texts) {
    const amount = text.slice(0, -'/s'.length)
    const what = /^\d+$/.test(amount) ? 'messages' : 'bytes'
    const value = what === 'messages' ? Number(amount) : (sizeBytesOf(amount) ?? 0)
    if (!(value >= 1) || rate[what] !== undefined) return undefined
    rate[what] = value
  }
  return { messages: Number.POSITIVE_INFINITY, bytes: Number.POSITIVE_INFINITY, ...rate }
}
