import { AclTable } from '../auth/acl-table.ts'
import { SecretBox } from '../auth/secret-box.ts'
import { UserCopies } from '../auth/user-copies.ts'
import { UserTable } from '../auth/user-table.ts'
import { readFile } from '../base/atomic-file.ts'
import { messageOf } from '../base/errors.ts'
import type { Disk, Host } from '../base/host.ts'
import { runToEnd } from '../base/steps.ts'
import type { Turn } from '../base/turn.ts'
import { Metadata } from '../broker/tables/metadata/metadata.ts'

export interface UserStoreSettings {
  readonly authenticationEnabled: boolean
  readonly flushDiskType: 'ASYNC_FLUSH' | 'SYNC_FLUSH'
  /** Encrypts the users that replicas copy. */
  readonly haSecret: string
  readonly usersMax?: number
}

interface Parts {
  readonly host: Host
  readonly turn: Turn
  readonly config: UserStoreSettings
  readonly dir: string
}

/** The files of users and policies. Without `authenticationEnabled`, they are created for the first user. */
export class UserStore {
  readonly users: UserTable
  readonly acls: AclTable = new AclTable()
  /** Undefined if there are passwords to copy, but no secret to encrypt them. */
  readonly copies: UserCopies | undefined
  readonly #parts: Parts
  #box: SecretBox | undefined
  #metadata: Metadata | undefined
  /** At the start. Another attempt would repeat the warnings for each device. */
  readonly #wasKeyUnusable: boolean = false

  /** @throws MqError storeUnreadable, badBody */
  constructor(parts: Parts) {
    const { clock, disk, random } = parts.host
    const { authenticationEnabled, haSecret: secret } = parts.config
    this.#parts = parts
    this.users = new UserTable(
      {
        newSecret: () => this.#open().newSecret(),
        seal: (text) => this.#open().seal(text),
        open: (sealed) => this.#open().open(sealed),
      },
      parts.config.usersMax,
    )
    const { acls, users } = this
    if (secret !== '' || !authenticationEnabled)
      this.copies = new UserCopies({ users, acls, secret, clock, random, isPartial: !authenticationEnabled })
    if (!authenticationEnabled && !disk.statSync(parts.dir)) return
    let box: SecretBox
    try {
      box = this.#openKey()
    } catch (error) {
      if (authenticationEnabled || hasPasswords(disk, parts.dir)) throw error
      this.#wasKeyUnusable = true
      this.#warn(error)
      return
    }
    this.#open(box)
  }

  /** Creates the key, which also encrypts the password hashes of devices for a bucket. */
  ensureKey(): void {
    if (this.#wasKeyUnusable) return
    try {
      this.#open()
    } catch (error) {
      this.#warn(error)
    }
  }

  /** Stops after everything is on disk. */
  async close(): Promise<void> {
    await this.#metadata?.close()
  }

  #warn(error: unknown): void {
    this.#parts.host.log.warn(
      { error: messageOf(error) },
      'could not read or create auth/secret.key, so no user can be added and a bucket gets no device passwords. If it is damaged, replace it with your copy, or delete auth/secret.key* and start again',
    )
  }

  #openKey(): SecretBox {
    const { dir, host } = this.#parts
    host.disk.mkdirSync(dir)
    return SecretBox.open(host.disk, `${dir}/secret.key`, host.random, host)
  }

  #open(box?: SecretBox): SecretBox {
    if (this.#box) return this.#box
    const { config, dir, host, turn } = this.#parts
    const key = box ?? this.#openKey()
    const store = { rootDir: dir, flushDiskType: config.flushDiskType }
    const metadata = new Metadata({ host, turn, store, tables: [this.users, this.acls] })
    this.#box = key
    try {
      host.disk.syncDirSync(dir.slice(0, dir.lastIndexOf('/')))
      runToEnd(metadata.opening())
    } catch (error) {
      this.#box = undefined
      throw error
    }
    metadata.onLine = () => this.copies?.changed()
    this.#metadata = metadata
    return this.#box
  }
}

/** The tables cannot be loaded without the key. Twins and previous versions count, because a start can fall back to them. */
function hasPasswords(disk: Disk, path: string): boolean {
  if (!disk.statSync(path)?.isDirectory) return readFile(disk, path)?.includes('"sealed') ?? false
  return disk
    .listSync(path)
    .some((name) => !name.startsWith('secret.key') && hasPasswords(disk, `${path}/${name}`))
}
