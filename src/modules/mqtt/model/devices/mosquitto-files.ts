import { checkRuleFilter } from '../../../../auth/mqtt-filter.ts'
import { MqError } from '../../../../base/errors.ts'
import { forEachInSteps, type Steps } from '../../../../base/steps.ts'
import { firstFew } from '../../../../base/written/first-few.ts'
import {
  decodeUserText,
  REPLACEMENT_CHAR,
  SAVE_AS_UTF8,
  type UserFile,
} from '../../../../base/written/text.ts'
import { wordOf } from '../../../../base/written/values.ts'
import { checkDeviceHash } from './device-hash.ts'
import {
  checkDeviceUser,
  type DeviceRule,
  PATTERNS_SECTION,
  RULE_ACCESSES,
  ruleLine,
  sectionOf,
} from './device-rules.ts'

export const DEVICE_FILES = ['passwords', 'rules'] as const
export type DeviceFileKind = (typeof DEVICE_FILES)[number]

/** A parsed password or ACL file. Its problems and warnings start with `path:line`, and quote no secrets. */
export interface DeviceFile {
  /** Password hashes by user, or rules by section. */
  readonly entries: Map<string, string>
  /** An error message for each line that was skipped. */
  readonly problems: string[]
  /** A message for each line that was read as Mosquitto reads it, but looks like a mistake. */
  readonly warnings: string[]
}

/** Parses one line into the entries. @returns a warning, if any */
type LineReader = (line: string, entries: Map<string, string>) => string | undefined

/** Ctrl+Z, with which some programs on Windows end a file. */
const END_OF_FILE = '\u001a'

/** Parses a file in steps. @throws MqError if no line is valid, or for a bad ACL line, which may be a denial */
export function* readingDeviceFile(kind: DeviceFileKind, file: UserFile): Steps<DeviceFile> {
  const result: DeviceFile = { entries: new Map(), problems: [], warnings: [] }
  const { entries, problems, warnings } = result
  const read = kind === 'rules' ? ruleReader() : readPassword
  yield* forEachInSteps(decodeUserText(file).split('\n').entries(), ([index, text]) => {
    const line = text.trim()
    if (line === '' || line === END_OF_FILE || line.startsWith('#')) return
    try {
      if (line.includes(REPLACEMENT_CHAR)) throw invalidLineError(SAVE_AS_UTF8)
      const warning = read(line, entries)
      if (warning) warnings.push(`${file.path}:${index + 1}: ${warning}`)
    } catch (error) {
      if (!(error instanceof MqError)) throw error
      problems.push(`${file.path}:${index + 1}: ${error.message}`)
    }
  })
  if (problems.length > 0 && (kind === 'rules' || entries.size === 0))
    throw new MqError(file.kind, firstFew(problems).join('; '))
  return result
}

const readPassword: LineReader = (line, entries) => {
  const colon = line.indexOf(':')
  if (colon < 0) throw invalidLineError('a line must have the form user:hash')
  const user = line.slice(0, colon).trim()
  const hash = line
    .slice(colon + 1)
    .trim()
    .replace(/\s#.*/, '')
    .trim()
  checkDeviceUser(user)
  checkDeviceHash(hash)
  if ((entries.get(user) ?? hash) !== hash)
    throw invalidLineError('an earlier line has another hash for this user')
  entries.set(user, hash)
  return mistakeWarningOf(user, 'user name')
}

function ruleReader(): LineReader {
  let ofUser = sectionOf('')
  return (line, entries) => {
    const [first, rest] = splitWord(line)
    const keyword = wordOf(first, ['user', 'topic', 'pattern'])
    if (!keyword) throw invalidLineError('a line must begin with user, topic, pattern or #')
    if (keyword === 'user') {
      checkDeviceUser(rest)
      ofUser = sectionOf(rest)
      return mistakeWarningOf(rest, 'user name')
    }
    const rule = ruleOf(rest)
    const section = keyword === 'pattern' ? PATTERNS_SECTION : ofUser
    const before = entries.get(section)
    entries.set(section, before === undefined ? ruleLine(rule) : `${before}\n${ruleLine(rule)}`)
    if (wordOf(rest, RULE_ACCESSES)) return `the line has no filter, so it allows the topic "${rest}"`
    if (keyword === 'topic' && /%[uc]/.test(rest)) return '%u and %c are replaced only in pattern lines'
    return mistakeWarningOf(rule.filter, 'filter')
  }
}

function ruleOf(text: string): DeviceRule {
  const [first, rest] = splitWord(text)
  const access = rest === '' ? 'readwrite' : wordOf(first, RULE_ACCESSES)
  if (/\s#/.test(access ? rest : text.slice(0, -1)))
    throw invalidLineError('comments must be on their own line')
  if (!access) throw invalidLineError(`the word before the filter must be one of ${RULE_ACCESSES.join(', ')}`)
  const filter = rest || first
  checkRuleFilter(filter)
  return { access, filter }
}

function splitWord(text: string): [first: string, rest: string] {
  const at = text.search(/\s/)
  return at < 0 ? [text, ''] : [text.slice(0, at), text.slice(at).trim()]
}

function mistakeWarningOf(text: string, what: string): string | undefined {
  if (/^["'“‘„]/.test(text)) return `the quotes are a part of the ${what}`
  if (/(^|\s)(;|\/\/)|\s#/.test(text)) return `what looks like a comment is a part of the ${what}`
  return /\p{Cf}|[^\S ]/u.test(text) ? `the ${what} contains an invisible character` : undefined
}

function invalidLineError(problem: string): MqError {
  return new MqError('invalidParameter', problem)
}
