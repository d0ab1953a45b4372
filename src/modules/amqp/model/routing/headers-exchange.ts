import { typeOf } from '../rules/value-checks.ts'
import { fieldOf, isEqual, type Table, textOf } from '../types/table.ts'
import { invalidRequest } from '../types/vhost-error.ts'
import type { ExchangeType } from './exchange-type.ts'
import { FILTER_ARGUMENTS } from './link-filter.ts'
import { itemsOf } from './small-set.ts'

export const HEADERS_EXCHANGE: ExchangeType = {
  checkBinding({ arguments: { 'x-match': mode = 'all' } }) {
    if (typeof mode !== 'string')
      throw invalidRequest(
        `Invalid x-match field type ${typeOf(mode)} (value ${textOf(mode)}); expected longstr`,
      )
    if (!/^(all|any)(-with-x)?$/.test(mode))
      throw invalidRequest(
        `Invalid x-match field value <<"${mode}">>; expected all, any, all-with-x, or any-with-x`,
      )
  },

  route(source, walk) {
    for (const links of source.byKey.values())
      for (const link of itemsOf(links)) if (matches(link.arguments, walk.headers)) walk.follow(link)
  },
}

/** Whether headers match a binding's arguments. An argument without a value requires only that the header exists. */
function matches(wanted: Table, headers: Table): boolean {
  const mode = wanted['x-match']
  const isAny = mode === 'any' || mode === 'any-with-x'
  const isWithX = mode === 'all-with-x' || mode === 'any-with-x'
  for (const name in wanted) {
    if (isWithX ? name === 'x-match' || FILTER_ARGUMENTS.includes(name) : name.startsWith('x-')) continue
    const value = fieldOf(headers, name)
    const isMatch = wanted[name] === null ? value !== undefined : isEqual(wanted[name], value)
    if (isMatch === isAny) return isAny
  }
  return !isAny
}
