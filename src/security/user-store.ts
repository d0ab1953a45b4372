import { AclTable } from '../auth/acl-table.ts'
import { SecretBox } from '../auth/secret-box.ts'
import { UserReplication } from '../auth/user-replication.ts'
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
  /** The shared secret that encrypts user data for replication. */
  readonly haSecret: string
  readonly usersMax?: number
}

interface Parts {
  readonly host: Host
  readonly turn: Turn
  readonly config: UserStoreSettings
  readonly dir: string
}

/** The files of users and policies. Without `authenticationEnabled`, they are created only with the first user. */
export class UserStore {
  readonly users: UserTable
  readonly acls: AclTable = new AclTable()
  /** Replicates users to slaves. Undefined if there are passwords to copy, but no secret to encrypt them. */
  readonly copies: UserReplication | undefined
  readonly #parts: Parts
  #secretBox: SecretBox | undefined
  #metadata: Metadata | undefined
  /** Whether the encryption key was unusable at startup. A retry would only repeat the warnings for each device. */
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
      this.copies = new UserReplication({
        users,
        acls,
        secret,
        clock,
        random,
        isPartial: !authenticationEnabled,
      })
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

  /** Creates the encryption key if it is missing. The key also protects device password hashes in a bucket. */
  ensureKey(): void {
    if (this.#wasKeyUnusable) return
    try {
      this.#open()
    } catch (error) {
      this.#warn(error)
    }
  }

  /** Closes the tables after all changes are on disk. */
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
    if (this.#secretBox) return this.#secretBox
    const { config, dir, host, turn } = this.#parts
    const key = box ?? this.#openKey()
    const store = { rootDir: dir, flushDiskType: config.flushDiskType }
    const metadata = new Metadata({ host, turn, store, tables: [this.users, this.acls] })
    this.#secretBox = key
    try {
      host.disk.syncDirSync(dir.slice(0, dir.lastIndexOf('/')))
      runToEnd(metadata.opening())
    } catch (error) {
      this.#secretBox = undefined
      throw error
    }
    metadata.onLine = () => this.copies?.scheduleReplication()
    this.#metadata = metadata
    return this.#secretBox
  }
}

/**
 * Whether any file has encrypted passwords, which need the key. Twins and previous versions count, as a start can fall
 * back to them.
 */
function hasPasswords(disk: Disk, path: string): boolean {
  if (!disk.statSync(path)?.isDirectory) return readFile(disk, path)?.includes('"sealed') ?? false
  return disk
    .listSync(path)
    .some((name) => !name.startsWith('secret.key') && hasPasswords(disk, `${path}/${name}`))
}
