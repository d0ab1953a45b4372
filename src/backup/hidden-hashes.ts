// Some tables have password hashes in the clear, because brokers with different keys share them. A bucket gets them encrypted.
import { SecretBox } from '../auth/secret-box.ts'
import { SharedSeal } from '../auth/shared-seal.ts'
import { MqError } from '../base/errors.ts'
import type { Steps } from '../base/steps.ts'
import { CRC_DIGITS, textsOf } from '../broker/tables/metadata/journal-lines.ts'
import { isLineOf } from '../broker/tables/metadata/metadata.ts'
import { crc32Of } from '../protocol/bytes/crc32.ts'
import { contentOf, fileWith, type OpenFile } from './state-files.ts'

export const KEY_NAME = 'secret.key'
/** Replaces a hash that a restore cannot decrypt. No password matches it. */
export const LOST = 'lost'
const MARK = '$key$'
/** Follows `MARK` instead of a ciphertext if the store had no key. */
export const NO_CIPHERTEXT = 'encrypted_without_any_key'
/** Without inner credentials, anybody can open the users of a catalogue. */
const OPEN_SEAL = new SharedSeal('').prefix
/** With `MARK`, so that a restore decrypts nothing that a client has written. */
const STARTS = ['$6$', '$7$', OPEN_SEAL, MARK]
const HASH = new RegExp(`(?:${STARTS.join('|').replaceAll('$', '\\$')})[\\w+/=$:]{20,}`, 'g')
const HIDDEN = /\$key\$[\w+/=$:]{20,}/g

const TABLES = /^config\/(deviceUsers|catalogue)\.json|^(namesrv\/)?auth\/config\//
const JOURNALS = /^((namesrv\/)?auth\/)?ternmq\/journal\//
/** Of those tables in the broker's journal. */
const JOURNAL_KINDS = ['D', 'k']

type Replace = (text: string) => string

/** @param path below the store */
export function canHaveHashes(path: string): boolean {
  return TABLES.test(path) || JOURNALS.test(path)
}

export function keyFolderOf(path: string): string {
  return path.startsWith('namesrv/') ? 'namesrv/auth/' : 'auth/'
}

/**
 * Encrypts the hashes in a file. Equal lines stay equal, so the copy of a journal only grows.
 * @param all the files of its store, with the key
 */
export function* hidingHashes(
  path: string,
  content: Buffer,
  all: readonly OpenFile[],
): Steps<{ readonly content: Buffer; readonly problem: string | undefined }> {
  const keyPath = keyFolderOf(path) + KEY_NAME
  let problem: string | undefined
  if (!STARTS.some((start) => content.includes(start))) return { content, problem }
  const box = boxOf(all.find((file) => file.path === keyPath))
  const hidden = yield* replacing(path, content, HASH, (hash) => {
    if (box) return MARK + box.sealStably(hash)
    problem = `${path} is copied without its password hashes, because ${keyPath} is missing or damaged. Put your copy of the key back, or start the broker again`
    return MARK + NO_CIPHERTEXT
  })
  return { content: hidden, problem }
}

/** The reverse of `hidingHashes`. @param open returns undefined if it lacks the key */
export function showingHashes(
  path: string,
  content: Buffer,
  open: (sealed: string) => string | undefined,
): Steps<Buffer> {
  return replacing(path, content, HIDDEN, (text) => open(text.slice(MARK.length)) ?? LOST)
}

export function isHidden(text: string): boolean {
  return text.includes(MARK)
}

/** @param lines texts of the broker's journals */
export function hasHiddenHashes(
  { journalKind }: { readonly journalKind: string },
  content: Buffer | undefined,
  lines: readonly Buffer[],
): boolean {
  if (!JOURNAL_KINDS.includes(journalKind)) return false
  return content?.includes(MARK) || lines.some((line) => isLineOf(journalKind, line) && line.includes(MARK))
}

/** Keeps the keys of a running broker in memory, because their files can be lost later. */
export class KeptKeys {
  readonly #keys = new Map<string, OpenFile>()

  /** @returns the usable keys of these files and of earlier calls */
  update(all: readonly OpenFile[]): OpenFile[] {
    for (const key of all.filter(({ path }) => path === keyFolderOf(path) + KEY_NAME)) {
      const kept = this.#keys.get(key.path)
      if (kept && (kept.fault === undefined || key.fault !== undefined)) continue
      const copy = { ...key, file: fileWith(contentOf(key)) }
      if (boxOf(copy)) this.#keys.set(key.path, copy)
    }
    return [...this.#keys.values()]
  }
}

function boxOf(key: OpenFile | undefined): Pick<SecretBox, 'sealStably'> | undefined {
  try {
    return key && SecretBox.ofFile(contentOf(key))
  } catch (error) {
    if (error instanceof MqError) return undefined
    throw error
  }
}

/** Valid lines of a journal get a new checksum, and the others stay invalid. */
function* replacing(path: string, content: Buffer, pattern: RegExp, replace: Replace): Steps<Buffer> {
  const parts: Buffer[] = []
  let [at, copied] = [0, 0]
  for (const text of JOURNALS.test(path) ? textsOf(content) : []) {
    const end = at + CRC_DIGITS + 1 + text.length
    if (path.includes('auth/') || JOURNAL_KINDS.some((kind) => isLineOf(kind, text))) {
      const next = yield* replacingAll(text, pattern, replace)
      const crc = crc32Of(next).toString(16).padStart(CRC_DIGITS, '0')
      parts.push(content.subarray(copied, at), Buffer.from(`${crc} `), next)
      copied = end
    }
    at = end + 1
    yield
  }
  const rest = yield* replacingAll(content.subarray(at), pattern, replace)
  return Buffer.concat([...parts, content.subarray(copied, at), rest])
}

function* replacingAll(content: Buffer, pattern: RegExp, replace: Replace): Steps<Buffer> {
  const text = content.toString('latin1')
  let [result, at] = ['', 0]
  for (const { 0: found, index } of text.matchAll(pattern)) {
    result += text.slice(at, index) + replace(found)
    at = index + found.length
    yield
  }
  return Buffer.from(result + text.slice(at), 'latin1')
}
