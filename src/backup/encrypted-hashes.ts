// Some tables store password hashes unencrypted, because brokers with different keys share them. Backups to a bucket
// encrypt them.
import { SecretBox } from '../auth/secret-box.ts'
import { SharedSecretBox } from '../auth/shared-secret-box.ts'
import { MqError } from '../base/errors.ts'
import type { Steps } from '../base/steps.ts'
import { CRC_DIGITS, textsOf } from '../broker/tables/metadata/journal-lines.ts'
import { isLineOf } from '../broker/tables/metadata/metadata.ts'
import { crc32Of } from '../protocol/bytes/crc32.ts'
import { contentOf, fileWith, type OpenFile } from './state-files.ts'

export const KEY_FILE_NAME = 'secret.key'
/** The placeholder for a password hash that a restore cannot decrypt. No password matches it. */
export const LOST_HASH = 'lost'
const CIPHERTEXT_PREFIX = '$key$'
/** Written instead of a ciphertext if the store had no encryption key. */
export const NO_CIPHERTEXT = 'encrypted_without_any_key'
/** Prefix of catalogue secrets that were encrypted without inner credentials, which anybody can decrypt. */
const DEFAULT_KEY_PREFIX = new SharedSecretBox('').prefix
/** Prefixes of the texts to encrypt. Includes text that looks encrypted, so that a restore returns it unchanged. */
const HASH_PREFIXES = ['$6$', '$7$', DEFAULT_KEY_PREFIX, CIPHERTEXT_PREFIX]
const HASH = new RegExp(`(?:${HASH_PREFIXES.join('|').replaceAll('$', '\\$')})[\\w+/=$:]{20,}`, 'g')
const ENCRYPTED_HASH = /\$key\$[\w+/=$:]{20,}/g

const HASH_TABLE_PATHS = /^config\/(deviceUsers|catalogue)\.json|^(namesrv\/)?auth\/config\//
const JOURNAL_PATHS = /^((namesrv\/)?auth\/)?ternmq\/journal\//
/** The kinds of broker journal lines that can contain password hashes. */
const JOURNAL_KINDS = ['D', 'k']

type Replace = (text: string) => string

/** @param path relative to the store folder */
export function canHaveHashes(path: string): boolean {
  return HASH_TABLE_PATHS.test(path) || JOURNAL_PATHS.test(path)
}

export function keyFolderOf(path: string): string {
  return path.startsWith('namesrv/') ? 'namesrv/auth/' : 'auth/'
}

/**
 * Encrypts the password hashes in a file. Equal lines stay equal, so the copy of a journal only grows.
 * @param all all files of the store, including the key file
 */
export function* encryptingHashes(
  path: string,
  content: Buffer,
  all: readonly OpenFile[],
): Steps<{ readonly content: Buffer; readonly problem: string | undefined }> {
  const keyPath = keyFolderOf(path) + KEY_FILE_NAME
  let problem: string | undefined
  if (!HASH_PREFIXES.some((start) => content.includes(start))) return { content, problem }
  const box = boxOf(all.find((file) => file.path === keyPath))
  const hidden = yield* replacing(path, content, HASH, (hash) => {
    if (box) return CIPHERTEXT_PREFIX + box.sealDeterministically(hash)
    problem = `${path} is copied without its password hashes, because ${keyPath} is missing or damaged. Put your copy of the key back, or start the broker again`
    return CIPHERTEXT_PREFIX + NO_CIPHERTEXT
  })
  return { content: hidden, problem }
}

/** Decrypts the password hashes in a file. @param open decrypts one hash; returns undefined if it lacks the key */
export function decryptingHashes(
  path: string,
  content: Buffer,
  open: (sealed: string) => string | undefined,
): Steps<Buffer> {
  return replacing(
    path,
    content,
    ENCRYPTED_HASH,
    (text) => open(text.slice(CIPHERTEXT_PREFIX.length)) ?? LOST_HASH,
  )
}

export function isEncryptedHash(text: string): boolean {
  return text.includes(CIPHERTEXT_PREFIX)
}

/** Whether a table or its journal lines contain encrypted hashes. @param lines the broker's journal lines */
export function hasEncryptedHashes(
  { journalKind }: { readonly journalKind: string },
  content: Buffer | undefined,
  lines: readonly Buffer[],
): boolean {
  if (!JOURNAL_KINDS.includes(journalKind)) return false
  return (
    content?.includes(CIPHERTEXT_PREFIX) ||
    lines.some((line) => isLineOf(journalKind, line) && line.includes(CIPHERTEXT_PREFIX))
  )
}

/** Keeps a running broker's encryption keys in memory, in case the key files are lost later. */
export class KeyFileCache {
  readonly #keys = new Map<string, OpenFile>()

  /** @returns the usable key files among `all` and from earlier calls */
  update(all: readonly OpenFile[]): OpenFile[] {
    for (const key of all.filter(({ path }) => path === keyFolderOf(path) + KEY_FILE_NAME)) {
      const kept = this.#keys.get(key.path)
      if (kept && (kept.fault === undefined || key.fault !== undefined)) continue
      const copy = { ...key, file: fileWith(contentOf(key)) }
      if (boxOf(copy)) this.#keys.set(key.path, copy)
    }
    return [...this.#keys.values()]
  }
}

function boxOf(key: OpenFile | undefined): Pick<SecretBox, 'sealDeterministically'> | undefined {
  try {
    return key && SecretBox.ofFile(contentOf(key))
  } catch (error) {
    if (error instanceof MqError) return undefined
    throw error
  }
}

/** Replaces a pattern in a file. Valid journal lines get a new checksum, and invalid ones stay invalid. */
function* replacing(path: string, content: Buffer, pattern: RegExp, replace: Replace): Steps<Buffer> {
  const parts: Buffer[] = []
  let [at, copied] = [0, 0]
  for (const text of JOURNAL_PATHS.test(path) ? textsOf(content) : []) {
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
