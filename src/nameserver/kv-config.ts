import { dirname } from 'node:path'
import { errnoOf, MqError, messageOf } from '../base/errors.ts'
import type { Disk } from '../base/host.ts'
import { copiedString } from '../base/own-memory.ts'
import type { SavedState } from '../base/saved-state.ts'
import { StateFile } from '../base/store-file.ts'
import { fastJsonBytes } from '../protocol/json/fastjson-writer.ts'
import { JsonFields, readText } from '../protocol/json/json-fields.ts'
import { checkName } from './routes/name-limits.ts'

/** KV namespace of ordered topics. A key is a topic, and its value the queue counts: `broker-a:4;broker-b:4`. */
export const ORDER_TOPIC_CONFIG = 'ORDER_TOPIC_CONFIG'

/** Limits of a `KvConfig`, since each change writes the whole configuration to disk. */
export interface KvLimits {
  readonly namespacesMax: number
  /** Maximum number of keys in all namespaces together. */
  readonly keysMax: number
  /** Maximum number of characters of one value. */
  readonly valueCharsMax: number
  /** Maximum number of characters of all keys and values together. */
  readonly charsMax: number
}

/** Default limits: enough for the `ORDER_TOPIC_CONFIG` entries of about 20,000 topics. */
export const KV_LIMITS: KvLimits = {
  namespacesMax: 1000,
  keysMax: 20_000,
  valueCharsMax: 65_536,
  charsMax: 4 * 1024 * 1024,
}

type Namespaces = Map<string, Map<string, string>>

export const KV_FILE = new StateFile<Namespaces>('namesrv/kvConfig.json', {
  about: 'key-value configuration of the NameServer, unless `kvConfigPath` names another file',
  detectedBy: 'twin',
  repairedFrom: 'twin',
  mayBeDeleted: true,
  codec: { encode: (configTable) => fastJsonBytes({ configTable }), decode: decodeNamespaces },
})

/**
 * Values by namespace and key, in the file of RocketMQ's NameServer (kvConfig.json). A change is
 * visible at once, and its promise resolves when it is on disk.
 */
export class KvConfig {
  onChange: (namespace: string) => void = () => undefined
  readonly #disk: Disk
  readonly #file: SavedState<Namespaces>
  readonly #limits: KvLimits
  readonly #namespaces: Namespaces
  #keyCount = 0
  #charCount = 0
  /** The running file write. `#nextWrite` follows it, and covers all changes made meanwhile. */
  #writing: Promise<void> | undefined
  #nextWrite: Promise<void> | undefined

  /**
   * Reads the file.
   * @param path path of kvConfig.json; its folder is created with the first change
   * @throws MqError storeUnreadable if both the file and its backup are invalid
   */
  constructor(disk: Disk, path: string, limits: KvLimits = KV_LIMITS) {
    this.#disk = disk
    this.#file = KV_FILE.at(disk, path)
    this.#limits = limits
    this.#namespaces = this.#file.read() ?? new Map()
    for (const values of this.#namespaces.values()) {
      this.#keyCount += values.size
      for (const [key, value] of values) this.#charCount += key.length + value.length
    }
  }

  get(namespace: string, key: string): string | undefined {
    return this.#namespaces.get(namespace)?.get(key)
  }

  /** Returns the values of a namespace by key; undefined if it was never used. */
  list(namespace: string): ReadonlyMap<string, string> | undefined {
    return this.#namespaces.get(namespace)
  }

  /**
   * Sets a value. Resolves when it is on disk.
   * @throws MqError invalidParameter for an invalid name or value, busy if a limit is reached,
   *   notWritable if the disk fails; the value then applies until the next start
   */
  async put(namespace: string, key: string, value: string): Promise<void> {
    checkName('namespace', namespace)
    checkName('key', key)
    const { valueCharsMax, keysMax, charsMax } = this.#limits
    if (value.length > valueCharsMax) {
      throw new MqError(
        'invalidParameter',
        `value of ${key} has ${value.length} characters, more than ${valueCharsMax}`,
      )
    }
    const before = this.get(namespace, key)
    const keyCount = this.#keyCount + (before === undefined ? 1 : 0)
    const charCount = this.#charCount + value.length - (before === undefined ? -key.length : before.length)
    if (keyCount > keysMax || charCount > charsMax) {
      throw new MqError(
        'busy',
        `cannot set key ${key}: the configuration would have ${keyCount} keys and ${charCount} characters`,
      )
    }
    this.#getOrCreateNamespace(namespace).set(copiedString(key), copiedString(value))
    this.#keyCount = keyCount
    this.#charCount = charCount
    this.onChange(namespace)
    await this.#save()
  }

  /**
   * Removes a value. As in RocketMQ, the namespace remains. Resolves when the change is on disk.
   * @throws MqError notWritable if the disk fails
   */
  async delete(namespace: string, key: string): Promise<void> {
    const value = this.get(namespace, key)
    if (value === undefined) return
    this.#namespaces.get(namespace)?.delete(key)
    this.#keyCount--
    this.#charCount -= key.length + value.length
    this.onChange(namespace)
    await this.#save()
  }

  /** Resolves when no write is pending. Errors are reported to the callers that made the changes. */
  async settled(): Promise<void> {
    while (this.#writing || this.#nextWrite) await Promise.allSettled([this.#writing, this.#nextWrite])
  }

  #getOrCreateNamespace(namespace: string): Map<string, string> {
    const found = this.#namespaces.get(namespace)
    if (found) return found
    if (this.#namespaces.size >= this.#limits.namespacesMax) this.#dropEmptyNamespace(namespace)
    const values = new Map<string, string>()
    this.#namespaces.set(copiedString(namespace), values)
    return values
  }

  #dropEmptyNamespace(wanted: string): void {
    for (const [namespace, values] of this.#namespaces) {
      if (values.size === 0) {
        this.#namespaces.delete(namespace)
        return
      }
    }
    const { namespacesMax } = this.#limits
    throw new MqError('busy', `cannot create namespace ${wanted}: there are already ${namespacesMax}`)
  }

  /** Writes the file. Only one write runs at a time, and the next one covers all changes made meanwhile. */
  #save(): Promise<void> {
    if (!this.#writing) {
      this.#writing = this.#write().finally(() => {
        this.#writing = undefined
      })
      return this.#writing
    }
    this.#nextWrite ??= this.#writing.then(ignoreResult, ignoreResult).then(() => {
      this.#nextWrite = undefined
      return this.#save()
    })
    return this.#nextWrite
  }

  async #write(): Promise<void> {
    try {
      makeDirectory(this.#disk, dirname(this.#file.path))
      await this.#file.replace(this.#namespaces)
    } catch (cause) {
      throw new MqError('notWritable', `cannot write ${this.#file.path}: ${messageOf(cause)}`, { cause })
    }
  }
}

/** Ignores the outcome of the previous write, which was already reported to its callers. */
function ignoreResult(): void {}

/** Creates a folder and syncs its name, so that it survives a power failure. */
export function makeDirectory(disk: Disk, path: string): void {
  if (disk.statSync(path)) return
  disk.mkdirSync(path)
  disk.syncDirSync(dirname(path))
  try {
    // Sync the grandparent too, because the parent (the store's folder) may also be new.
    disk.syncDirSync(dirname(dirname(path)))
  } catch (error) {
    // Ignore a folder that cannot be synced, because this process cannot have created anything in it.
    if (!['EACCES', 'EPERM', 'EROFS', 'EINVAL'].includes(errnoOf(error) ?? '')) throw error
  }
}

function decodeNamespaces(content: Buffer): Namespaces {
  const fields = JsonFields.ofFile(content, 'KV configuration')
  return fields.table('configTable', (value, path) =>
    new JsonFields({ values: value }, path).table('values', readText),
  )
}
