import { MqError } from '../../base/errors.ts'
import { durationMsOf, sizeBytesOf } from '../../base/written/amounts.ts'
import { RETENTION_MS } from '../../protocol/model/reserve-time.ts'
import { type InputOf, type Option, text } from '../option.ts'

/** The topic retention options. Their values need a unit, because guessing a wrong unit would delete messages. */
export const retentionOptions = {
  retention: retentionLimitOption('time', 'how long messages are kept', durationMsOf, [
    'a time such as 12h or 30d',
    'forever',
  ]),
  retentionSize: retentionLimitOption('size', 'how much each queue keeps', sizeBytesOf, [
    'a size such as 10GiB',
    'unlimited',
  ]),
}

/** Converts the retention options to the `name=value` form of `--config`. */
export function retentionConfig({ retention, retentionSize }: InputOf<typeof retentionOptions>): string {
  return Object.entries({ [RETENTION_MS]: retention, 'retention.bytes': retentionSize })
    .flatMap(([name, value]) => (value === undefined ? [] : `${name}=${value}`))
    .join(',')
}

function retentionLimitOption(
  form: string,
  about: string,
  amountOf: (text: string) => number | undefined,
  [example, unlimited]: readonly [string, string],
): Option<string | undefined> {
  const expected = `${example}, ${unlimited}, or default`
  const parse = (name: string, value: string): string => {
    if (value === 'default') return ''
    if (value === unlimited) return '-1'
    const amount = Math.ceil(amountOf(value) ?? 0)
    if (amount > 0 && Number.isSafeInteger(amount)) return String(amount)
    throw new MqError('invalidParameter', `${name} must be ${expected}, got "${value.slice(0, 40)}"`)
  }
  return { ...text(form, `${about}: ${expected}`), parse }
}
