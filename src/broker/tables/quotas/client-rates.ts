import { keyOf, QuotaRates } from './quota-rates.ts'
import { parseQuotaRules, type QuotaDirection } from './quota-rules.ts'

/** A byte rate limit for one client, or for `*`. Infinity removes the limit. */
export interface ClientRate {
  readonly direction: QuotaDirection
  readonly name: string
  readonly bytes: number
}

/**
 * Returns the setting `quotas` with a new byte limit for a client. Its new rule repeats its message limit, even one
 * from a prefix rule, which would no longer apply. Other rules stay as they were written.
 * @throws MqError badSetting if the given text is invalid
 */
export function withClientRate(text: string, { bytes, direction, name }: ClientRate): string {
  const texts = text
    .split(';')
    .map((part) => part.trim())
    .filter(Boolean)
  const rules = parseQuotaRules(text)
  const key = keyOf(direction, 'client', name)
  const own = rules.find((rule) => keyOf(rule.direction, rule.kind, rule.name) === key)
  if (bytes === (own?.bytes ?? Number.POSITIVE_INFINITY)) return text
  const inherited =
    new QuotaRates(rules.filter((rule) => rule !== own)).get(key)?.messages ?? Number.POSITIVE_INFINITY
  const messages = own?.messages ?? inherited
  const rates = [
    ...(Number.isFinite(messages) ? [`${messages}/s`] : []),
    ...(Number.isFinite(bytes) ? [`${bytes}B/s`] : []),
  ]
  const isNeeded = Number.isFinite(bytes) || (rates.length > 0 && messages !== inherited)
  texts.splice(own ? rules.indexOf(own) : texts.length, 1, ...(isNeeded ? [[key, ...rates].join(' ')] : []))
  return texts.join('; ')
}
