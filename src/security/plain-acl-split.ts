import { isDeepStrictEqual } from 'node:util'
import { PlainAccounts } from '../auth/plain-accounts.ts'
import { MqError } from '../base/errors.ts'
import { STEPS_PER_CLOCK_READ } from '../base/work-slices.ts'
import { decodeUserText, USER_FILE_BYTES_MAX } from '../base/written/text.ts'
import { type AclChange, type AclContent, parseAcl, WholeAcl } from './plain-acl-content.ts'
import { textOf } from './plain-acl-edit.ts'
import { parseAccountFast } from './plain-acl-entry.ts'
import { readPlainAcl } from './plain-acl-format.ts'

/** ACL files below this size are always parsed as a whole, which takes a few milliseconds. */
const SMALL_FILE_BYTES = 4096

/** The heap bytes that the YAML parser needs for each byte of a file. */
const HEAP_PER_BYTE = 100

const LIST_KEY = 'accounts:\n'
const LIST_START = /^accounts:(?: +#.*| *)\n(?=(?: *(?:#.*)?\n){0,1000}( *)- )/m

/** A dummy account that replaces the account list while the rest of the file is validated. */
const PLACEHOLDER_ACCOUNT = '- { accessKey: stand-in, secretKey: stand-in }\n'

/** Matches YAML anchors, aliases and block scalars, with which an item may depend on lines outside itself. */
const NON_LOCAL_YAML = /^[^#\n]*?(?:[:-] +[&*|>]|[[{,] *[&*])|^ *[&*|>]/m

/** The text of plain_acl.yml, split into one entry per account, each with the comments above it. */
interface SplitAclText {
  readonly path: string
  readonly head: string
  readonly entries: readonly string[]
  readonly tail: string
  /** Spaces before the dash of each account. */
  readonly indent: string
}

/**
 * Parses plain_acl.yml, account by account if it is large. Yields the cost of each step, for time slicing.
 * @param heapBytesMax the heap limit of the process
 * @throws MqError badSetting
 */
export function* readAclContent(
  path: string,
  bytes: Buffer,
  heapBytesMax = Number.POSITIVE_INFINITY,
): Generator<number, AclContent> {
  if (bytes.length <= SMALL_FILE_BYTES) return new WholeAcl(path, bytes)
  const text = decodeUserText({ path, content: bytes, kind: 'badSetting' })
  yield STEPS_PER_CLOCK_READ
  const pieces = yield* splitByAccount(path, text.endsWith('\n') ? text : `${text}\n`)
  const content = pieces && (yield* parseSplitText(pieces))
  if (content) return content
  const heapBytes = bytes.length * HEAP_PER_BYTE
  if (heapBytes <= heapBytesMax) return new WholeAcl(path, bytes)
  throw new MqError(
    'badSetting',
    `${path} needs more memory than this process has. Start Node.js with --max-old-space-size=${Math.ceil(heapBytes / 2 ** 20)}, or give the file the line "accounts:", and below it a line with "- " for each account, without aliases and blocks of text`,
  )
}

/** Splits the text into accounts. Undefined if they are not a block list with each dash on its own line. */
function* splitByAccount(path: string, text: string): Generator<number, SplitAclText | undefined> {
  const start = LIST_START.exec(text)
  if (!start) return undefined
  const indent = start[1] ?? ''
  const from = start.index + start[0].length
  // Match the next line that is indented no deeper than the dashes, and is neither a comment nor empty.
  const outer = new RegExp(`^ {0,${indent.length}}[^ #\\n]`, 'gm')
  const cuts: number[] = []
  let end = text.length
  outer.lastIndex = from
  for (let line = outer.exec(text); line; line = outer.exec(text)) {
    const isItem = text.startsWith(`${indent}- `, line.index) || text.startsWith(`${indent}-\n`, line.index)
    if (text[line.index - 1] !== '\n' || (!isItem && text[line.index] === ' ')) return undefined
    if (!isItem) {
      end = line.index
      break
    }
    cuts.push(commentsBefore(text, line.index, indent))
    yield 1
  }
  end = commentsBefore(text, end, indent)
  const entries = cuts.map((cut, index) => text.slice(cut, cuts[index + 1] ?? end))
  return { path, head: text.slice(0, cuts[0]), entries, tail: text.slice(end), indent }
}

/** Returns where the comments directly above a line begin, if they are not indented deeper than the dashes. */
function commentsBefore(text: string, lineAt: number, indent: string): number {
  let at = lineAt
  for (;;) {
    const before = text.lastIndexOf('\n', at - 2) + 1
    if (!/^ *#/.test(text.slice(before, Math.min(before + indent.length + 1, at - 1)))) return at
    at = before
  }
}

/** Parses the accounts one by one. Undefined if they depend on other lines, so the whole file must be parsed. */
function* parseSplitText(pieces: SplitAclText): Generator<number, AclContent | undefined> {
  const hasGlobalAddresses = parseSurroundingText(pieces)
  if (hasGlobalAddresses === undefined) return undefined
  const accounts = new PlainAccounts([])
  for (const [index, entry] of pieces.entries.entries()) {
    const isUsual = addWithFastParser(accounts, entry)
    if (!isUsual && NON_LOCAL_YAML.test(entry)) return undefined
    if (!isUsual) addWithYamlParser(accounts, pieces, index)
    yield isUsual ? 1 : STEPS_PER_CLOCK_READ
  }
  return new SplitAcl(pieces, accounts, hasGlobalAddresses)
}

/**
 * Parses the text around the account list.
 * @returns whether the file has global addresses; undefined if that text is not valid alone
 */
function parseSurroundingText({ head, indent, path, tail }: SplitAclText): boolean | undefined {
  try {
    const rest = readPlainAcl(parseAcl(path, Buffer.from(`${head}${indent}${PLACEHOLDER_ACCOUNT}${tail}`)))
    const isAlone = rest.accounts.accounts.length === 1 && rest.accounts.principal('stand-in') !== undefined
    return isAlone && !NON_LOCAL_YAML.test(head + tail) ? rest.hasGlobalAddresses : undefined
  } catch (error) {
    if (error instanceof MqError) return undefined
    throw error
  }
}

/** Adds an account with the fast parser. False for an unusual or invalid one, which the YAML parser then handles. */
function addWithFastParser(accounts: PlainAccounts, entry: string): boolean {
  const account = parseAccountFast(entry)
  try {
    if (account) accounts.add(account)
    return account !== undefined
  } catch (error) {
    if (error instanceof MqError) return false
    throw error
  }
}

/**
 * Adds an account with the YAML parser.
 * @throws MqError with the error's position in the whole file
 */
function addWithYamlParser(
  accounts: PlainAccounts,
  { entries, head, path }: SplitAclText,
  index: number,
): void {
  try {
    const content = parseAcl(path, Buffer.from(`${LIST_KEY}${entries[index]}`))
    const [item = content] = content.fields(['accounts']).accounts.list()
    for (const account of readPlainAcl(content).accounts.accounts) item.check(() => accounts.add(account))
  } catch (error) {
    if (!(error instanceof MqError)) throw error
    const linesBefore = `${head}${entries.slice(0, index).join('')}`.split('\n').length - 2
    const problem = error.message
      .slice(path.length)
      .replace(/^:(\d+)/, (_, line) => `:${Number(line) + linesBefore}`)
      .replace('accounts[0]', `accounts[${index}]`)
    throw new MqError(error.kind, `${path}${problem}`)
  }
}

/** A large plain_acl.yml, split by account. An edit parses and rewrites only the text of that account. */
class SplitAcl implements AclContent {
  readonly accounts: PlainAccounts
  readonly hasGlobalAddresses: boolean
  readonly #splitText: SplitAclText

  constructor(pieces: SplitAclText, accounts: PlainAccounts, hasGlobalAddresses: boolean) {
    this.#splitText = pieces
    this.accounts = accounts
    this.hasGlobalAddresses = hasGlobalAddresses
  }

  changed(change: AclChange): { content: SplitAcl; bytes: Buffer } {
    const { head, path, tail } = this.#splitText
    const accounts = this.accounts.withAccountAt(change.index, change.account)
    const entries = [...this.#splitText.entries]
    entries.splice(change.index, 1, ...(change.account ? [this.#editedEntryText(change)] : []))
    const bytes = Buffer.from(`${head}${entries.join('')}${tail}`)
    if (bytes.length > USER_FILE_BYTES_MAX)
      throw new MqError(
        'badSetting',
        `${path} would exceed ${USER_FILE_BYTES_MAX / 1024 / 1024} MiB: delete accounts`,
      )
    return {
      content: new SplitAcl({ ...this.#splitText, entries }, accounts, this.hasGlobalAddresses),
      bytes,
    }
  }

  #editedEntryText({ account, edit, index }: AclChange): string {
    const { entries, indent, path } = this.#splitText
    const before = entries[index] ?? ''
    const { document } = parseAcl(path, Buffer.from(`${LIST_KEY}${before}`))
    edit(document, 0)
    // The YAML library indents the list by two spaces, so restore the file's own indentation.
    const lines = textOf(document).slice(LIST_KEY.length).trimEnd().replace(/^ {2}/gm, indent)
    const entry = `${lines}${/\n*$/.exec(before)?.[0] || '\n'}`
    const { accounts } = readPlainAcl(parseAcl(path, Buffer.from(`${LIST_KEY}${entry}`))).accounts
    const isAlone = parseAccountFast(entry) !== undefined || !NON_LOCAL_YAML.test(entry)
    if (isAlone && isDeepStrictEqual(accounts, [account])) return entry
    throw new MqError('badSetting', `this account cannot be written to ${path} by a request: edit the file`)
  }
}
