import { dirname } from 'node:path'
import type { Disk, Logger } from '../../base/host.ts'
import { jsonLine } from '../../base/saved-state.ts'
import { StateFile } from '../../base/store-file.ts'
import type { Role } from '../../cluster/cluster-config.ts'
import { isShardFolder } from '../../cluster/shard-folder.ts'
import { JsonFields } from '../../protocol/json/json-fields.ts'

/** A role that an operator gave to the running broker. */
interface StoredRole {
  readonly role: Role
  /** The role that the settings gave when the operator changed it. An edit of the settings ends the override. */
  readonly insteadOf: Role
  /** Wall clock time of the change, in ms since 1970. */
  readonly changedMs: number
}

export const ROLE_FILE = new StateFile<StoredRole>('ternmq/role.json', {
  about: 'role that an operator gave to the running broker',
  detectedBy: 'twin',
  repairedFrom: 'twin',
  mayBeDeleted: true,
  codec: { encode: jsonLine, decode: decodeStoredRole },
})

/**
 * A broker's role, from its settings or from a runtime change (`ternmq broker promote`); the later decision wins. A
 * runtime change survives restarts, until somebody edits brokerRole or brokerId in the settings.
 */
export class BrokerRole {
  #current: Role
  readonly #configured: Role
  #disk: Disk
  readonly #rootDir: string
  #isOutdated = false

  /** @throws MqError storeUnreadable */
  constructor(disk: Disk, rootDir: string, { brokerId, brokerRole }: Role, log: Logger) {
    const given = { brokerRole, brokerId }
    this.#disk = disk
    this.#rootDir = rootDir
    this.#configured = given
    const stored = ROLE_FILE.in(disk, rootDir).read()
    this.#isOutdated = stored !== undefined && !isSameRole(stored.insteadOf, given)
    this.#current = stored && !this.#isOutdated ? stored.role : given
    // No warning is needed if there was no role change, or the settings were updated to match it.
    if (!stored || isSameRole(stored.role, given)) return
    const changed = new Date(stored.changedMs).toISOString()
    if (this.#isOutdated)
      log.warn(
        { ...given, before: stored.role },
        `brokerRole is ${given.brokerRole}, as in the settings: they were edited after ternmq broker promote had changed the role on ${changed}`,
      )
    else {
      // Give a shard different advice, because editing the shared settings would change the role of every shard.
      const advice = isShardFolder(rootDir)
        ? 'Leave them as they are, because they are those of all shards'
        : `If it shall stay so, set ${roleSettingsText(stored.role)} there too`
      log.warn(
        { ...stored.role, settings: given },
        `brokerRole is ${stored.role.brokerRole} since ternmq broker promote on ${changed}, although the settings still say ${given.brokerRole}. ` +
          `${advice}. To return to the settings unchanged, delete ${ROLE_FILE.pathIn(rootDir)} and restart`,
      )
    }
  }

  get current(): Role {
    return this.#current
  }

  /** The broker's master or slave role according to the settings. */
  get configured(): Role {
    return this.#configured
  }

  /** Called once this process has locked the store. Deletes a saved role that edited settings have superseded. */
  onStoreLocked(disk: Disk): void {
    this.#disk = disk
    if (this.#isOutdated) this.#deleteSavedRole()
    this.#isOutdated = false
  }

  /**
   * Stores a role durably for this and all later starts.
   * @throws the disk's error
   */
  change(role: Role, nowMs: number): void {
    // After a restart the settings decide between sync and async master, so that difference is not saved.
    const isMaster = role.brokerRole !== 'SLAVE' && this.#configured.brokerRole !== 'SLAVE'
    if (isMaster || isSameRole(role, this.#configured)) this.#deleteSavedRole()
    else {
      const stored: StoredRole = { role, insteadOf: this.#configured, changedMs: nowMs }
      this.#disk.mkdirSync(dirname(ROLE_FILE.pathIn(this.#rootDir)))
      ROLE_FILE.in(this.#disk, this.#rootDir).writeWithoutBackupSync(stored)
    }
    this.#current = role
  }

  #deleteSavedRole(): void {
    ROLE_FILE.deleteIn(this.#disk, this.#rootDir)
    const dir = dirname(ROLE_FILE.pathIn(this.#rootDir))
    if (this.#disk.statSync(dir)) this.#disk.syncDirSync(dir)
  }
}

function roleSettingsText({ brokerId, brokerRole }: Role): string {
  return brokerRole === 'SLAVE' ? `brokerRole=SLAVE and brokerId=${brokerId}` : `brokerRole=${brokerRole}`
}

/** Whether two roles are equal. Ids count only for slaves, because masters always use id 0. */
function isSameRole(one: Role, other: Role): boolean {
  const isSlave = one.brokerRole === 'SLAVE'
  return one.brokerRole === other.brokerRole && (!isSlave || one.brokerId === other.brokerId)
}

function decodeStoredRole(content: Buffer): StoredRole {
  const fields = JsonFields.ofBody(content, 'role of the broker')
  return {
    role: readRole(fields.object('role')),
    insteadOf: readRole(fields.object('insteadOf')),
    changedMs: fields.integer('changedMs'),
  }
}

function readRole(fields: JsonFields): Role {
  return {
    brokerRole: fields.word('brokerRole', ['ASYNC_MASTER', 'SYNC_MASTER', 'SLAVE']),
    brokerId: fields.integer('brokerId'),
  }
}
