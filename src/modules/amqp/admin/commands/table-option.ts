import { propertyPairs } from '../../../../admin/formats/message-fields.ts'
import { listOption, type Option } from '../../../../admin/option.ts'

/** Values that are parsed as booleans or integers. Integers above 15 digits stay text, to keep precision. */
const LITERAL = /^(true|false|-?(0|[1-9]\d{0,14}))$/

/** A CLI option for arguments or headers. Its parsed value is JSON text, which the broker validates. */
export function tableOption(about: string): Option<string | undefined> {
  const parse = (name: string, given: string): string => {
    if (given.trimStart().startsWith('{')) return given
    const pairs = propertyPairs(name, given).map(([key, text]) => [
      key,
      LITERAL.test(text) ? JSON.parse(text) : text,
    ])
    return JSON.stringify(Object.fromEntries(pairs))
  }
  return { ...listOption(',', 'name=value', `${about}, joined by commas, or one JSON object`), parse }
}
