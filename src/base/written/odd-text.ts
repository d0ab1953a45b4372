import { REPLACEMENT_CHAR, SAVE_AS_UTF8 } from './text.ts'

/** Logged when a path setting looks like a mistake, but a folder of that name exists. */
export const ODD_PATH_USED = 'using an existing path with an unusual name: rename it and correct the setting'

/** Typographic quotes at the beginning and the end of a text. */
const ODD_QUOTES = /^[“”„‟‘’‚«»`´]|[“”„‟‘’‚«»`´]$/g

/** Removes the quotes around a value, which the parsers of settings and environment files leave in place. */
export function unquoted(text: string): string {
  const [, quote = '', inner = ''] = /^(["'])(.*)\1$/s.exec(text) ?? []
  return quote === '' || inner.includes(quote) ? text : inner.trim()
}

/** Returns the path in a setting's value, without a trailing comment or `;`, and without typographic quotes. */
export function plainPath(text: string): string {
  const path = text.replace(/\s+(#|\/\/|;|--|\/\*).*$/s, '').replace(/;$/, '')
  return path.replace(ODD_QUOTES, '')
}

type Rule = readonly [pattern: RegExp, reason: string]

const COMMENT_HINT = 'comments must be on their own line'
const VARIABLE_HINT = 'variables are not replaced. Write the value'
const PLACEHOLDER_HINT = 'placeholders are not replaced. Write the value'

const mistakeRules: readonly Rule[] = [
  [new RegExp(REPLACEMENT_CHAR), SAVE_AS_UTF8],
  [/(^|\s)#/, COMMENT_HINT],
  [/\$[{(A-Za-z_]/, VARIABLE_HINT],
  [/^(null|undefined)$/i, 'this looks like a missing value. Remove the setting'],
  [/\{\{|\}\}|^<.*>$/, PLACEHOLDER_HINT],
]

/** Extra patterns of likely mistakes in paths. They are needed because any text is a valid path. */
const pathRules: readonly Rule[] = [
  [/%[A-Za-z]\w*%/, VARIABLE_HINT],
  [/<[\w -]+>|@[\w.-]+@|^\[.*\]$/, PLACEHOLDER_HINT],
  [/[\u200B-\u200D\u2060\uFEFF]/, 'it contains an invisible character. Type it again'],
  [/\s(\/\/|;|--|\/\*)/, COMMENT_HINT],
  [new RegExp(ODD_QUOTES.source), 'these are typographic quotes. Write the path without them'],
  [/^["']|["']$/, 'quotes must be around the whole value'],
  [/^~(\/|$)/, '~ is replaced by shells only. Write the whole path'],
  [/;$/, 'remove the ; at the end'],
  [/^[a-z][a-z\d+.-]+:\/\//i, 'it must be a path, not a URL'],
  [/^(true|false)$/i, 'it must be a path'],
]

const driveRule: Rule = [/^[A-Za-z]:([\\/]|$)/, 'drives exist on Windows only']

/**
 * Returns why a setting's value looks like a mistake, such as a variable or comment that TernMQ would take literally.
 * Undefined if it does not.
 * @param isPath whether it is the name of a file or folder
 */
export function likelyMistakeOf(text: string, isPath: boolean, isWindows: boolean): string | undefined {
  const more = isPath ? [...pathRules, ...(isWindows ? [] : [driveRule])] : []
  const [, reason] = [...mistakeRules, ...more].find(([pattern]) => pattern.test(text)) ?? []
  return reason
}

/**
 * Reads a Windows path from a properties file literally, as in `D:\broker\store`. Only the colon may be escaped, as
 * Java does.
 */
export function windowsPath(source: string): string {
  return source.replace(/^([A-Za-z])\\:/, '$1:')
}

/** Whether a Windows path ends with a backslash, which makes the next line a part of it. */
export function hasJoinedLine(source: string): boolean {
  return /^[A-Za-z]\\?:.*\\\r?\n/.test(source)
}

/**
 * Replaces the backslashes of a Windows path, which accepts both. With slashes, it can be
 * printed to a properties file, and folders can be compared.
 */
export function withSlashes(path: string): string {
  return path.replaceAll('\\', '/').replace(/(?<=.)\/{2,}/g, '/')
}

/**
 * Whether a value as written in a properties file has a backslash that the format removes or
 * replaces: `C:\data\temp` means `C:data<tab>emp`.
 */
export function hasLoneBackslash(source: string): boolean {
  const isLone = /\\(?![:=#! \r\n]|u[\da-fA-F]{4})./.test(source.replaceAll('\\\\', ''))
  return isLone || hasJoinedLine(source)
}
