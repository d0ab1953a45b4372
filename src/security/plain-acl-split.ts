import { isDeepStrictEqual } from 'node:util'
import { PlainAccounts } from '../auth/plain-accounts.ts'
import { MqError } from '../base/errors.ts'
import { STEPS_PER_READING } from '../base/work-slices.ts'
import { WRITTEN_BYTES_MAX, writtenText } from '../base/written/text.ts'
import { type AclChange, type AclContent, parseAcl, WholeAcl } from './plain-acl-content.ts'
import { textOf } from './plain-acl-edit.ts'
import { readUsualAccount } from './plain-acl-entry.ts'
import { readPlainAcl } from './plain-acl-format.ts'

/** Smaller files are always parsed as a whole, in a few milliseconds. */
const SMALL_BYTES = 4096

/** Heap that the YAML parser needs for each byte of a file. */
const HEAP_PER_BYTE = 100

const LIST_KEY = 'accounts:\n'
const LIST_START = /^accounts:(?: +#.*| *)\n(?=(?: *(?:#.*)?\n){0,1000}( *)- )/m

/** Stands for the list while the rest of the file is checked. */
const STAND_IN = '- { accessKey: stand-in, secretKey: stand-in }\n'

/** Anchors, aliases and blocks of text: an item with these may depend on lines outside of it. */
const REACHES_OUT = /^[^#\n]*?(?:[:-] +[&*|>]|[[{,] *[&*])|^ *[&*|>]/m

/** The text of a file, cut before each account and the comments above it. */
interface Pieces {
  readonly path: string
  readonly head: string
  readonly entries: readonly string[]
  readonly tail: string
  /** Spaces before the dash of each account. */
  readonly indent: string
}

/**
 * Reads plain_acl.yml, a large one account by account. Yields the weight of each step.
 * @param heapBytesMax see `Host`
 * @throws MqError badSetting
 */
export function* readAclContent(
  path: string,
  bytes: Buffer,
  heapBytesMax = Number.POSITIVE_INFINITY,
): Generator<number, AclContent> {
  if (bytes.length <= SMALL_BYTES) return new WholeAcl(path, bytes)
  const text = writtenText({ path, content: bytes, kind: 'badSetting' })
  yield STEPS_PER_READING
  const pieces = yield* piecesOf(path, text.endsWith('\n') ? text : `${text}\n`)
  const content = pieces && (yield* readPieces(pieces))
  if (content) return content
  const heapBytes = bytes.length * HEAP_PER_BYTE
  if (heapBytes <= heapBytesMax) return new WholeAcl(path, bytes)
  throw new MqError(
    'badSetting',
    `${path} needs more memory than this process has. Start Node.js with --max-old-space-size=${Math.ceil(heapBytes / 2 ** 20)}, or give the file the line "accounts:", and below it a line with "- " for each account, without aliases and blocks of text`,
  )
}

/** @returns undefined if the accounts are not a list with a line for each dash */
function* piecesOf(path: string, text: string): Generator<number, Pieces | undefined> {
  const start = LIST_START.exec(text)
  if (!start) return undefined
  const indent = start[1] ?? ''
  const from = start.index + start[0].length
  // the next line that is not indented deeper than the dashes, and is no comment and not empty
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

/** @returns undefined if only the whole file shows what it means */
function* readPieces(pieces: Pieces): Generator<number, AclContent | undefined> {
  const hasGlobalAddresses = readRest(pieces)
  if (hasGlobalAddresses === undefined) return undefined
  const accounts = new PlainAccounts([])
  for (const [index, entry] of pieces.entries.entries()) {
    const isUsual = addUsual(accounts, entry)
    if (!isUsual && REACHES_OUT.test(entry)) return undefined
    if (!isUsual) addParsed(accounts, pieces, index)
    yield isUsual ? 1 : STEPS_PER_READING
  }
  return new SplitAcl(pieces, accounts, hasGlobalAddresses)
}

/** @returns whether the file has global addresses; undefined if the text around the list is not valid alone */
function readRest({ head, indent, path, tail }: Pieces): boolean | undefined {
  try {
    const rest = readPlainAcl(parseAcl(path, Buffer.from(`${head}${indent}${STAND_IN}${tail}`)))
    const isAlone = rest.accounts.accounts.length === 1 && rest.accounts.principal('stand-in') !== undefined
    return isAlone && !REACHES_OUT.test(head + tail) ? rest.hasGlobalAddresses : undefined
  } catch (error) {
    if (error instanceof MqError) return undefined
    throw error
  }
}

/** @returns false also for an invalid account: the YAML parser finds the place of the mistake */
function addUsual(accounts: PlainAccounts, entry: string): boolean {
  const account = readUsualAccount(entry)
  try {
    if (account) accounts.add(account)
    return account !== undefined
  } catch (error) {
    if (error instanceof MqError) return false
    throw error
  }
}

/** @throws MqError with the place in the whole file */
function addParsed(accounts: PlainAccounts, { entries, head, path }: Pieces, index: number): void {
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

/** A large file. A change parses and writes only the text of its account. */
class SplitAcl implements AclContent {
  readonly accounts: PlainAccounts
  readonly hasGlobalAddresses: boolean
  readonly #pieces: Pieces

  constructor(pieces: Pieces, accounts: PlainAccounts, hasGlobalAddresses: boolean) {
    this.#pieces = pieces
    this.accounts = accounts
    this.hasGlobalAddresses = hasGlobalAddresses
  }

  changed(change: AclChange): { content: SplitAcl; bytes: Buffer } {
    const { head, path, tail } = this.#pieces
    const accounts = this.accounts.spliced(change.index, change.account)
    const entries = [...this.#pieces.entries]
    entries.splice(change.index, 1, ...(change.account ? [this.#edited(change)] : []))
    const bytes = Buffer.from(`${head}${entries.join('')}${tail}`)
    if (bytes.length > WRITTEN_BYTES_MAX)
      throw new MqError(
        'badSetting',
        `${path} would exceed ${WRITTEN_BYTES_MAX / 1024 / 1024} MiB: delete accounts`,
      )
    return { content: new SplitAcl({ ...this.#pieces, entries }, accounts, this.hasGlobalAddresses), bytes }
  }

  #edited({ account, edit, index }: AclChange): string {
    const { entries, indent, path } = this.#pieces
    const before = entries[index] ?? ''
    const { document } = parseAcl(path, Buffer.from(`${LIST_KEY}${before}`))
    edit(document, 0)
    // the document indents its list by two spaces
    const lines = textOf(document).slice(LIST_KEY.length).trimEnd().replace(/^ {2}/gm, indent)
    const entry = `${lines}${/\n*$/.exec(before)?.[0] || '\n'}`
    const { accounts } = readPlainAcl(parseAcl(path, Buffer.from(`${LIST_KEY}${entry}`))).accounts
    const isAlone = readUsualAccount(entry) !== undefined || !REACHES_OUT.test(entry)
    if (isAlone && isDeepStrictEqual(accounts, [account])) return entry
    throw new MqError('badSetting', `this account cannot be written to ${path} by a request: edit the file`)
  }
}
