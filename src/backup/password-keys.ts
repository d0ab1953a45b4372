import { SecretBox } from '../auth/secret-box.ts'
import { readFile } from '../base/atomic-file.ts'
import { MqError } from '../base/errors.ts'
import type { Host } from '../base/host.ts'
import type { SourceFile, SourceStore } from './restore-source.ts'

const USER_FOLDERS = ['auth/', 'namesrv/auth/']
const KEY_NAME = 'secret.key'
/** In tables and journals, as `UserTable` writes it. */
const SEALED = /"sealed(?:Password|Hashes)":\s*"([^"]+)"/g

/** What to do with users whose key is not in the source of a restore. */
export interface KeyOrder {
  /** Paths of copies of `secret.key`. Each shard and each member of a group has its own. */
  readonly passwordKeys?: readonly string[]
  /** Whether users are left out if no key fits. */
  readonly leavesUsers?: boolean
}

export interface KeyedStore {
  readonly store: SourceStore
  readonly warnings: readonly string[]
}

/**
 * Adds the keys that decrypt the passwords of a store.
 * @throws MqError badSetting if one is missing
 */
export async function withKeys(host: Host, store: SourceStore, order: KeyOrder): Promise<KeyedStore> {
  const keys = (order.passwordKeys ?? []).map((path) => keyAt(host, path))
  const warnings: string[] = []
  let { files } = store
  for (const folder of USER_FOLDERS) {
    const own = files.filter(({ path }) => path.startsWith(folder))
    if (own.some(({ path }) => path === folder + KEY_NAME)) continue
    const sealed = await sealedIn(own)
    if (sealed.length === 0) continue
    const key = keys.find(({ box }) => sealed.some((text) => opens(box, text)))
    const place = `${store.dir && `${store.dir}/`}${folder}`
    if (key) files = [...files, fileWith(folder + KEY_NAME, key.content)]
    else if (order.leavesUsers) {
      files = files.filter((file) => !own.includes(file))
      warnings.push(
        `Warning: the users and permissions of ${place} are left out. Create them again, unless a catalogue has them.`,
      )
    } else throw refusalFor(place, keys.length > 0)
  }
  return { store: { ...store, files }, warnings }
}

function refusalFor(place: string, hasKeys: boolean): MqError {
  const path = place.replace('replica-0', 'replica-*') + KEY_NAME
  return new MqError(
    'badSetting',
    `${hasKeys ? 'no --password-key decrypts the passwords of the users' : 'the passwords of the users are encrypted, and a bucket never has their key'}. ` +
      `Give your copy of ${path} with --password-key, once for each shard and member. If it is lost, add --without-users`,
  )
}

function keyAt({ disk, random }: Host, path: string): { box: SecretBox; content: Buffer } {
  const content = readFile(disk, path)
  if (!content) throw new MqError('badSetting', `--password-key: ${path} does not exist`)
  try {
    return { content, box: SecretBox.ofFile(content, random) }
  } catch (cause) {
    throw new MqError('badSetting', `--password-key: ${path} is not a copy of auth/${KEY_NAME}`, { cause })
  }
}

/** The restore itself reports damage of these files. */
async function sealedIn(files: readonly SourceFile[]): Promise<string[]> {
  let text = ''
  for (const file of files)
    await file.read((chunk) => {
      text += chunk.toString('latin1')
    })
  return [...text.matchAll(SEALED)].flatMap(([, sealed]) => sealed ?? [])
}

function opens(box: SecretBox, sealed: string): boolean {
  try {
    box.open(sealed)
    return true
  } catch (error) {
    if (error instanceof MqError) return false
    throw error
  }
}

function fileWith(path: string, content: Buffer): SourceFile {
  return { path, bytes: content.length, presence: 'whole', read: async (take) => void take?.(content, 0) }
}
