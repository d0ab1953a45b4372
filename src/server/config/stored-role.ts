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
  /** What the settings said then. */
  readonly insteadOf: Role
  /** Wall clock time of the change, in ms since 1970. */
  readonly changedMs: number
}

export const ROLE_FILE = new StateFile<StoredRole>('ternmq/role.json', {
  about: 'role that an operator gave to the running broker',
  detectedBy: 'twin',
  repairedFrom: 'twin',
  mayBeDeleted: true,
  codec: { encode: jsonLine, decode },
})

/**
 * The role of a broker from its settings, or from a change at run time (`ternmq broker promote`).
 *
 * The last decision counts. A change at run time remains after a restart, although the settings
 * still name the former role. As soon as brokerRole or brokerId in the settings differ from what
 * they were at the change, somebody has edited them since: then they decide again, and the change is
 * forgotten.
 */
export class BrokerRole {
  #present: Role
  /** The role of the settings. */
  readonly #given: Role
  #disk: Disk
  readonly #rootDir: string
  #isOutdated = false

  /** @throws MqError storeUnreadable */
  constructor(disk: Disk, rootDir: string, { brokerId, brokerRole }: Role, log: Logger) {
    const given = { brokerRole, brokerId }
    this.#disk = disk
    this.#rootDir = rootDir
    this.#given = given
    const stored = ROLE_FILE.in(disk, rootDir).read()
    this.#isOutdated = stored !== undefined && !isSame(stored.insteadOf, given)
    this.#present = stored && !this.#isOutdated ? stored.role : given
    // an operator has followed the advice below
    if (!stored || isSame(stored.role, given)) return
    const changed = new Date(stored.changedMs).toISOString()
    if (this.#isOutdated)
      log.warn(
        { ...given, before: stored.role },
        `brokerRole is ${given.brokerRole}, as in the settings: they were edited after ternmq broker promote had changed the role on ${changed}`,
      )
    else {
      // shards share their settings, so an edit would change the role of every shard
      const advice = isShardFolder(rootDir)
        ? 'Leave them as they are, because they are those of all shards'
        : `If it shall stay so, set ${settingsOf(stored.role)} there too`
      log.warn(
        { ...stored.role, settings: given },
        `brokerRole is ${stored.role.brokerRole} since ternmq broker promote on ${changed}, although the settings still say ${given.brokerRole}. ` +
          `${advice}. To return to the settings unchanged, delete ${ROLE_FILE.pathIn(rootDir)} and restart`,
      )
    }
  }

  get present(): Role {
    return this.#present
  }

  /** The role of the settings. */
  get given(): Role {
    return this.#given
  }

  /** Called when this process owns the store. Forgets a change that the settings have replaced. */
  own(disk: Disk): void {
    this.#disk = disk
    if (this.#isOutdated) this.#forget()
    this.#isOutdated = false
  }

  /**
   * Stores a role durably for this and all later starts.
   * @throws the disk's error
   */
  change(role: Role, nowMs: number): void {
    // whether a master waits for slaves is up to the settings, from the next start on
    const isMaster = role.brokerRole !== 'SLAVE' && this.#given.brokerRole !== 'SLAVE'
    if (isMaster || isSame(role, this.#given)) this.#forget()
    else {
      const stored: StoredRole = { role, insteadOf: this.#given, changedMs: nowMs }
      this.#disk.mkdirSync(dirname(ROLE_FILE.pathIn(this.#rootDir)))
      ROLE_FILE.in(this.#disk, this.#rootDir).writeAloneSync(stored)
    }
    this.#present = role
  }

  #forget(): void {
    ROLE_FILE.deleteIn(this.#disk, this.#rootDir)
    const dir = dirname(ROLE_FILE.pathIn(this.#rootDir))
    if (this.#disk.statSync(dir)) this.#disk.syncDirSync(dir)
  }
}

function settingsOf({ brokerId, brokerRole }: Role): string {
  return brokerRole === 'SLAVE' ? `brokerRole=SLAVE and brokerId=${brokerId}` : `brokerRole=${brokerRole}`
}

/** Masters have id 0, whatever is set. */
function isSame(one: Role, other: Role): boolean {
  const isSlave = one.brokerRole === 'SLAVE'
  return one.brokerRole === other.brokerRole && (!isSlave || one.brokerId === other.brokerId)
}

function decode(content: Buffer): StoredRole {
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
