import { MqError, messageOf } from '../base/errors.ts'
import type { Host } from '../base/host.ts'
import { type FormatFeature, programOf, RELEASE, type Release } from '../base/release.ts'
import {
  FIRST_LEVEL,
  type GroupFeatures,
  isRocketmq,
  isTableFeature,
  unsupportedBy,
} from '../protocol/model/group-features.ts'
import { JOURNAL_FOLDER } from './files/store-layout.ts'
import { writeStoreFormat } from './store-format.ts'

/** Files whose existence shows that a store without messages has been used before. */
const SIGNS_OF_USE = ['config/topics.json', JOURNAL_FOLDER.path]

/**
 * The feature level of this store's group (docs/decisions/0027-feature-levels.md). The master or leader changes it, and
 * replicas copy it. A change is durable when its method returns. Each can throw the disk's error.
 */
export class FeatureLevel {
  /** The version and the feature level that this program supports. */
  readonly release: Release
  /** Called after each change. Replicas must get the new state before any later data. */
  onChange: () => void = () => undefined
  readonly #host: Pick<Host, 'disk' | 'log'>
  readonly #rootDir: string
  #state = FIRST_LEVEL

  constructor(host: Pick<Host, 'disk' | 'log' | 'release'>, rootDir: string) {
    this.release = host.release ?? RELEASE
    this.#host = host
    this.#rootDir = rootDir
  }

  get state(): GroupFeatures {
    return this.#state
  }

  /**
   * Initialises the feature level: the newest for a new store, and 1 for a used store without a format file.
   * @param stored the result of `checkStoreFormat`
   */
  open(stored: GroupFeatures | undefined, logEnd: number): void {
    if (stored) {
      this.#state = stored
      return
    }
    const { disk } = this.#host
    const isNew = logEnd === 0 && !SIGNS_OF_USE.some((path) => disk.statSync(`${this.#rootDir}/${path}`))
    if (isNew) this.#state = { ...FIRST_LEVEL, level: this.release.level }
    writeStoreFormat(disk, this.#rootDir, this.#state)
  }

  /** Whether the broker group's feature level allows this storage format feature. */
  allows({ level, name }: FormatFeature): boolean {
    const state = this.#state
    if (level <= state.level) return true
    return isTableFeature(name) && (level <= tableLevelOf(state) || state.used.includes(name))
  }

  /** @throws MqError notSupported if `use` would, because of the feature's level */
  check(feature: FormatFeature): void {
    const { level, name } = feature
    if (!this.#state.used.includes(name) && !this.allows(feature))
      throw new MqError(
        'notSupported',
        `${name} needs feature level ${level}, but this broker has level ${this.#state.level}. Run: ternmq cluster upgrade`,
      )
  }

  /**
   * Call this before any data of a feature is stored. The first call raises the store's format.
   * @throws MqError notSupported below the feature's level, notWritable if the disk fails
   */
  use(feature: FormatFeature): void {
    const { level, name } = feature
    if (this.#state.used.includes(name)) return
    this.check(feature)
    try {
      this.adopt({ ...this.#state, format: isTableFeature(name) ? 1 : level, used: [name] })
    } catch (cause) {
      if (cause instanceof MqError) throw cause
      throw new MqError('notWritable', `could not save the first use of ${name}: ${messageOf(cause)}`, {
        cause,
      })
    }
  }

  /** Raises the feature level permanently. The caller has checked that all replicas support it. */
  upgrade(level: number): void {
    this.merge({ ...FIRST_LEVEL, levelMin: level })
  }

  /** Allows a level's features for the metadata tables. The caller has checked all replicas that run TernMQ. */
  upgradeTables(tableLevel: number): void {
    this.adopt({ ...this.#state, tableLevel })
  }

  /** Why a broker of this release cannot be a replica in this group; undefined if it can. */
  refusalOf(replica: Release): string | undefined {
    return unsupportedBy(replica, this.#state)
  }

  /**
   * Accepts a replica. If the group is new, a replica of an older release lowers the group's level to its own.
   * @throws MqError refused if the replica's release is not compatible
   */
  admit(replica: Release): void {
    const refusal = this.refusalOf(replica)
    if (refusal !== undefined) throw new MqError('refused', refusal)
    const own = this.#state
    const tableLevel = isRocketmq(replica) ? tableLevelOf(own) : Math.min(tableLevelOf(own), replica.level)
    this.adopt({ ...own, level: Math.min(own.level, replica.level), tableLevel })
    if (replica.level >= own.level) return
    this.#host.log.warn(
      {},
      `a replica runs ${programOf(replica)}, so the group uses feature level ${replica.level}. When that replica is upgraded or removed, run: ternmq cluster upgrade`,
    )
  }

  /**
   * Adds what another store of this group knows about upgrades and used features.
   * @throws as `adopt`
   */
  merge(other: GroupFeatures): void {
    this.follow({ ...other, level: this.#state.level, tableLevel: tableLevelOf(this.#state) })
  }

  /** Takes the master's or leader's level and used features. A downgraded master does not undo an upgrade. */
  follow(master: GroupFeatures): void {
    this.adopt({ ...master, levelMin: Math.max(master.levelMin, this.#state.levelMin) })
  }

  /**
   * Takes the levels of a group that this store joins. Used features stay recorded, because their data remains.
   * @throws MqError storeTooNew if this program does not support the result
   */
  adopt(given: GroupFeatures): void {
    const own = this.#state
    const format = Math.max(given.format, own.format)
    const levelMin = Math.max(given.levelMin, format)
    const level = Math.max(given.level, levelMin)
    const added = given.used.filter((name) => !own.used.includes(name))
    const tableLevel = Math.max(tableLevelOf(given), level)
    const hasSameLevels = level === own.level && levelMin === own.levelMin && tableLevel === tableLevelOf(own)
    if (hasSameLevels && added.length === 0) return
    const used = [...own.used, ...added].sort()
    const state = { level, levelMin, format, used, ...(tableLevel > level && { tableLevel }) }
    const reason = unsupportedBy(this.release, state)
    if (reason !== undefined) throw new MqError('storeTooNew', reason)
    writeStoreFormat(this.#host.disk, this.#rootDir, state)
    this.#state = state
    this.#host.log.info(
      { featureLevel: level, format, used: state.used },
      'saved the feature level of the group',
    )
    this.onChange()
  }
}

function tableLevelOf({ level, tableLevel = level }: GroupFeatures): number {
  return tableLevel
}
