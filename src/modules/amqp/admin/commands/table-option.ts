import { propertyPairs } from '../../../../admin/formats/message-fields.ts'
import { joined, type Option } from '../../../../admin/option.ts'

/** Longer numbers would lose digits. */
const LITERAL = /^(true|false|-?(0|[1-9]\d{0,14}))$/

/** Arguments or headers. The value of the option is JSON, which the broker checks. */
export function tableOption(about: string): Option<string | undefined> {
  const parse = (name: string, given: string): string => {
    if (given.trimStart().startsWith('{')) return given
    const pairs = propertyPairs(name, given).map(([key, text]) => [
      key,
      LITERAL.test(text) ? JSON.parse(text) : text,
    ])
    return JSON.stringify(Object.fromEntries(pairs))
  }
  return { ...joined(',', 'name=value', `${about}, joined by commas, or one JSON object`), parse }
}
