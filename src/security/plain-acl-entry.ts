import type { PlainAccount } from '../auth/plain-accounts.ts'
import { EMPTY_ACCOUNT } from './plain-acl-format.ts'

/** Matches YAML scalars that need no interpretation: ASCII only, no escapes, and spaces only inside quotes. */
const SCALAR_PATTERN = String.raw`(?:(\w[\w|=.*%+/@,;{}-]*)|'([ -&(-~]*)'|"([ !#-[\]-~]*)")`
const LINE_END_PATTERN = '(?: +#.*| *)$'
const FIELD_LINE = new RegExp(
  String.raw`^( *(?:- +)?)(\w+):(?: +(?:${SCALAR_PATTERN}|(\[\])))?${LINE_END_PATTERN}`,
)
const LIST_ITEM_LINE = new RegExp(`^( *)- +${SCALAR_PATTERN}${LINE_END_PATTERN}`)
const EMPTY_LINE = /^ *(#.*)?$/
const YAML_NULL = /^(null|Null|NULL)$/

type Account = { -readonly [Key in keyof PlainAccount]: PlainAccount[Key] }

/**
 * Parses one item of `accounts` in the common format, many times faster than the YAML parser.
 * @returns undefined for any other format, valid or not, which is left to the YAML parser
 */
export function parseAccountFast(text: string): PlainAccount | undefined {
  const reader = new EntryReader()
  return text.split('\n').every((line) => reader.read(line)) ? reader.account : undefined
}

class EntryReader {
  readonly account: Account = { ...EMPTY_ACCOUNT }
  readonly #keys = new Set<string>()
  #keyColumn = -1
  /** The list to which the next items are added. `#itemColumn` is the column of their dashes. */
  #list: string[] | undefined
  #itemColumn = -1

  read(line: string): boolean {
    const field = FIELD_LINE.exec(line)
    if (field) return this.#field(field)
    const item = LIST_ITEM_LINE.exec(line)
    return item ? this.#item(item) : EMPTY_LINE.test(line)
  }

  #field([, start = '', key = '', plain, single, double, brackets]: RegExpExecArray): boolean {
    const isFirst = this.#keyColumn < 0
    if (isFirst) this.#keyColumn = start.length
    if (start.includes('-') !== isFirst || start.length !== this.#keyColumn) return false
    if (this.#keys.has(key) || !Object.hasOwn(EMPTY_ACCOUNT, key) || YAML_NULL.test(plain ?? '')) return false
    this.#keys.add(key)
    this.#list = undefined
    return this.#set(key as keyof Account, plain ?? single ?? double, brackets !== undefined)
  }

  #set(key: keyof Account, value: string | undefined, isEmptyList: boolean): boolean {
    if (key === 'topicPerms' || key === 'groupPerms') {
      const list: string[] = []
      this.account[key] = list
      if (!isEmptyList) this.#list = list
      this.#itemColumn = -1
      return value === undefined
    }
    if (value === undefined) return !isEmptyList
    if (key === 'admin') this.account.admin = value === 'true'
    else this.account[key] = value
    return key !== 'admin' || value === 'true' || value === 'false'
  }

  #item([, start = '', plain, single, double]: RegExpExecArray): boolean {
    if (this.#itemColumn < 0) this.#itemColumn = start.length
    if (!this.#list || start.length !== this.#itemColumn || start.length < this.#keyColumn) return false
    this.#list.push(plain ?? single ?? double ?? '')
    return !YAML_NULL.test(plain ?? '')
  }
}
