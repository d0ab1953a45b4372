import { SecretBox } from '../auth/secret-box.ts'
import { readFile } from '../base/atomic-file.ts'
import { MqError } from '../base/errors.ts'
import type { Host } from '../base/host.ts'
import { mapConcurrently } from '../base/map-concurrently.ts'
import { runToEnd } from '../base/steps.ts'
import {
  canHaveHashes,
  decryptingHashes,
  KEY_FILE_NAME,
  keyFolderOf,
  NO_CIPHERTEXT,
} from './encrypted-hashes.ts'
import type { SourceFile, SourceStore } from './restore-source.ts'

const USER_FOLDERS = ['auth/', 'namesrv/auth/']
/** Matches the encrypted passwords and hashes that `UserTable` writes to tables and journals. */
const SEALED_SECRET_PATTERN = /"sealed(?:Password|Hashes)":\s*"([^"]+)"/g

type Box = Pick<SecretBox, 'open'>

/** A backup file with its content in memory. The content is not verified here. */
interface LoadedFile {
  readonly file: SourceFile
  readonly content: Buffer
  readonly problem: string | undefined
}

/** How a restore treats users whose encryption key is not in the backup. */
export interface PasswordKeyOptions {
  /** Paths of copies of `secret.key`. Each shard and each member of a group has its own. */
  readonly passwordKeys?: readonly string[]
  /** Whether to restore without the users if no key decrypts their passwords. */
  readonly leavesUsers?: boolean
}

export interface StoreWithKeys {
  readonly store: SourceStore
  readonly warnings: readonly string[]
}

/**
 * Adds the keys that decrypt a store's passwords, and decrypts its password hashes.
 * @throws MqError badSetting if a key is missing
 */
export async function withPasswordKeys(
  host: Host,
  store: SourceStore,
  order: PasswordKeyOptions,
): Promise<StoreWithKeys> {
  const keys = (order.passwordKeys ?? []).map((path) => readKeyFile(host, path))
  const warnings: string[] = []
  let { files } = store
  for (const folder of USER_FOLDERS) {
    const own = files.filter(({ path }) => path.startsWith(folder))
    if (own.some(({ path }) => path === folder + KEY_FILE_NAME)) continue
    const loaded = await mapConcurrently(
      files.filter(({ path }) => canHaveHashes(path) && keyFolderOf(path) === folder),
      1,
      load,
    )
    const sealed = loaded.flatMap(encryptedSecretsIn)
    const key = keys.find(({ box }) => sealed.some((text) => tryDecrypt(box, text) !== undefined))
    const place = `${store.dir && `${store.dir}/`}${folder}`
    const lacksKey = !key && sealed.some((text) => text !== NO_CIPHERTEXT)
    if (lacksKey && !order.leavesUsers) throw refusalFor(place, keys.length > 0)
    if (key) files = [...files, fileWith(folder + KEY_FILE_NAME, key.content)]
    if (lacksKey) {
      files = files.filter((file) => !own.includes(file))
      warnings.push(
        `Warning: the users and permissions of ${place} are left out. Create them again, unless a catalogue with inner credentials has them. Set or import the passwords of devices again.`,
      )
    }
    const lost = new Set<string>()
    const shown = new Map(loaded.map((each) => [each.file, withDecryptedHashes(each, key?.box, lost)]))
    if (lost.size > 0) warnings.push(lossWarningFor(place, lost))
    files = files.map((file) => shown.get(file) ?? file)
  }
  return { store: { ...store, files }, warnings }
}

function lossWarningFor(place: string, paths: ReadonlySet<string>): string {
  return `Warning: password hashes in ${[...paths].join(', ')} are lost, because they were copied without ${place}${KEY_FILE_NAME}, or no given key decrypts them. Set or import those passwords again.`
}

function refusalFor(place: string, hasKeys: boolean): MqError {
  const path = place.replace('replica-0', 'replica-*') + KEY_FILE_NAME
  return new MqError(
    'badSetting',
    `${hasKeys ? 'no --password-key decrypts the passwords of the users' : 'the passwords of the users are encrypted, and a bucket never has their key'}. ` +
      `Give your copy of ${path} with --password-key, once for each shard and member. If it is lost, add --without-users`,
  )
}

function readKeyFile({ disk }: Host, path: string): { box: Box; content: Buffer } {
  const content = readFile(disk, path)
  if (!content) throw new MqError('badSetting', `--password-key: ${path} does not exist`)
  try {
    return { content, box: SecretBox.ofFile(content) }
  } catch (cause) {
    throw new MqError('badSetting', `--password-key: ${path} is not a copy of auth/${KEY_FILE_NAME}`, {
      cause,
    })
  }
}

async function load(file: SourceFile): Promise<LoadedFile> {
  const chunks: Buffer[] = []
  const problem = await file.read((chunk) => chunks.push(Buffer.from(chunk)))
  return { file, problem, content: Buffer.concat(chunks) }
}

function encryptedSecretsIn({ content, file: { path } }: LoadedFile): string[] {
  const passwords = path.startsWith(keyFolderOf(path))
    ? [...content.toString('latin1').matchAll(SEALED_SECRET_PATTERN)]
    : []
  const all = passwords.flatMap(([, sealed]) => sealed ?? [])
  runToEnd(decryptingHashes(path, content, (sealed) => void all.push(sealed)))
  return all
}

/** @param lost receives the file's path if a hash cannot be decrypted */
function withDecryptedHashes(
  { content, file, problem }: LoadedFile,
  box: Box | undefined,
  lost: Set<string>,
): SourceFile {
  const open = (sealed: string): string | undefined => {
    const hash = box && tryDecrypt(box, sealed)
    if (hash === undefined) lost.add(file.path)
    return hash
  }
  const shown = runToEnd(decryptingHashes(file.path, content, open))
  return shown.equals(content) ? file : fileWith(file.path, shown, problem)
}

function tryDecrypt(box: Box, sealed: string): string | undefined {
  try {
    return box.open(sealed)
  } catch (error) {
    if (error instanceof MqError) return undefined
    throw error
  }
}

function fileWith(path: string, content: Buffer, problem?: string): SourceFile {
  return {
    path,
    bytes: content.length,
    presence: 'whole',
    read: async (take) => {
      take?.(content, 0)
      return problem
    },
  }
}
