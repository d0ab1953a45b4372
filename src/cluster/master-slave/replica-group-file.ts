import { dirname } from 'node:path'
import type { Disk } from '../../base/host.ts'
import { jsonLine, type SavedState } from '../../base/saved-state.ts'
import { StateFile } from '../../base/store-file.ts'
import { JsonFields, readInteger } from '../../protocol/json/json-fields.ts'

/** Maximum number of slaves that a master remembers. It keeps the most recent. */
const SLAVES_MAX = 100

/** A broker's address and id in its group. */
interface ReplicaIdentity {
  readonly address: string
  readonly brokerId: number
}

interface ReplicaGroupState {
  /** This broker's address, id and replica id when it last ran. */
  readonly self: (ReplicaIdentity & { readonly replicaId: string }) | undefined
  /** `host:port` of the slaves that this broker had as a master. */
  readonly slaves: readonly string[]
  /** The broker ids of the slaves that this broker had as a master. */
  readonly slaveIds: readonly number[]
  /** `host:port` of the slaves that the NameServers listed, some of which are RocketMQ brokers. */
  readonly registered: readonly string[]
  /** The last forced promotion of this broker, if any. */
  readonly decision: ForcedPromotion | undefined
  /** Address of the former slave that is the master now; '' if there is none. */
  readonly replacedBy: string
  /**
   * `host:port` of this broker's former masters and their replicas. If version 0.2.0 drops them, a master resends them.
   */
  readonly others: readonly string[]
  /** Whether this broker was a slave when it last ran. */
  readonly wasSlave: boolean
  /** The group's number of replicas, including the master. A slave stores its master's count. */
  readonly replicaCount: number
  /** Whether an operator has set the replica count at this master. */
  readonly isCountLowered: boolean
  /** New, empty slaves that have not finished copying the log. */
  readonly joining: readonly JoiningSlave[]
  /** Start of the master's log, recorded when this slave's full disk makes it delete messages early. */
  readonly masterLogStart: number | undefined
}

export interface JoiningSlave {
  readonly address: string
  /** The number of replicas before this slave joined. */
  readonly countBefore: number
}

/** An operator's decision that this broker is the master, whatever messages others have. */
interface ForcedPromotion {
  /** Id of the log epoch that began with the decision. */
  readonly epoch: string
  /** End of the log at the time of the decision. */
  readonly logEnd: number
}

export const GROUP_FILE = new StateFile<ReplicaGroupState>('ternmq/group.json', {
  about: 'other brokers that have a copy of the log, such as former slaves, and their number',
  detectedBy: 'twin',
  repairedFrom: 'twin',
  codec: { encode: jsonLine, decode },
})

/**
 * What a master or slave remembers about its group, in a store file. After a failure, a master uses it to ask its
 * former slaves whether one of them is the master now.
 */
export class ReplicaGroupFile {
  readonly #disk: Disk
  readonly #file: SavedState<ReplicaGroupState>
  readonly #startMs: number
  #content: ReplicaGroupState
  /** Slaves that have connected since this broker's last start. */
  #slavesSinceStart: readonly string[] = []

  /** @throws MqError storeUnreadable */
  constructor(disk: Disk, rootDir: string, nowMs: number) {
    this.#disk = disk
    this.#file = GROUP_FILE.in(disk, rootDir)
    this.#content = this.#file.read() ?? {
      self: undefined,
      slaves: [],
      slaveIds: [],
      registered: [],
      decision: undefined,
      replacedBy: '',
      others: [],
      wasSlave: false,
      replicaCount: 1,
      isCountLowered: false,
      joining: [],
      masterLogStart: undefined,
    }
    this.#startMs = nowMs
  }

  /**
   * Returns an id that distinguishes this replica from a replacement. A restart can change the address, and a promotion
   * the `brokerId`. If both changed, the store counts as a copy with a new id.
   */
  replicaIdAt({ address, brokerId }: ReplicaIdentity): string {
    const { self } = this.#content
    const isSame = self && (self.address === address || self.brokerId === brokerId)
    return isSame ? self.replicaId : `${address}/${this.#startMs}`
  }

  get slaves(): readonly string[] {
    return this.#content.slaves
  }

  /** The former slave that is the master now, until this broker follows it; '' if there is none. */
  get replacedBy(): string {
    return this.#content.replacedBy
  }

  get wasSlave(): boolean {
    return this.#content.wasSlave
  }

  /** `host:port` of all brokers that this one knows to have a copy of its log. */
  get replicas(): readonly string[] {
    return [...new Set([...this.slaves, ...this.registered, ...this.#content.others])]
  }

  /** Records more replicas. Called when this slave learns of its master or the master's other slaves. */
  addOthers(addresses: readonly string[]): void {
    const others = [...new Set([...this.#content.others, ...addresses])]
    if (others.length > this.#content.others.length)
      this.#save({ ...this.#content, others: others.slice(-SLAVES_MAX) })
  }

  get replicaCount(): number {
    return this.#content.replicaCount
  }

  /** Whether a master can expect another TernMQ broker to have its log. */
  get hasCopies(): boolean {
    return this.replicaCount > 1 && this.slaves.length + this.#content.others.length > 0
  }

  get isCountLowered(): boolean {
    return this.#content.isCountLowered
  }

  setReplicaCount(replicaCount: number, isCountLowered = false): void {
    if (replicaCount !== this.replicaCount || isCountLowered !== this.isCountLowered)
      this.#save({ ...this.#content, replicaCount, isCountLowered })
  }

  get joining(): readonly JoiningSlave[] {
    return this.#content.joining
  }

  /** Saves the list of slaves that are still copying. @throws the disk's error; the list then applies in memory only */
  setJoining(joining: readonly JoiningSlave[]): void {
    this.#content = { ...this.#content, joining: joining.slice(-SLAVES_MAX) }
    this.#save(this.#content)
  }

  get masterLogStart(): number | undefined {
    return this.#content.masterLogStart
  }

  setMasterLogStart(masterLogStart: number | undefined): void {
    if (masterLogStart !== this.masterLogStart) this.#save({ ...this.#content, masterLogStart })
  }

  /** The broker ids of the known slaves. */
  get slaveIds(): readonly number[] {
    return this.#content.slaveIds
  }

  /** The last forced promotion, if any. It applies until the log grows. */
  get decision(): ForcedPromotion | undefined {
    return this.#content.decision
  }

  recordForcedPromotion(decision: ForcedPromotion): void {
    this.#save({ ...this.#content, decision })
  }

  /** Records this broker's role and address when it starts as a master or a slave. */
  recordStart(isSlave: boolean, place: ReplicaIdentity): void {
    const { self } = this.#content
    const isOutdated = self ? self.address !== place.address || self.brokerId !== place.brokerId : isSlave
    const content = { ...this.#content, self: { ...place, replicaId: this.replicaIdAt(place) } }
    if (this.wasSlave !== isSlave) this.#save({ ...content, wasSlave: isSlave, masterLogStart: undefined })
    else if (isOutdated) this.#save(content)
  }

  /** Whether a broker has replicated this one since this one's last start. */
  isSlaveNow(address: string): boolean {
    return this.#slavesSinceStart.includes(address)
  }

  addSlave({ address, brokerId }: ReplicaIdentity): void {
    if (!this.isSlaveNow(address))
      this.#slavesSinceStart = [...this.#slavesSinceStart, address].slice(-SLAVES_MAX)
    const slaves = [...new Set([...this.slaves, address])].slice(-SLAVES_MAX)
    const slaveIds = [...new Set([...this.slaveIds, brokerId])].slice(-SLAVES_MAX)
    const isKnown = this.slaves.includes(address) && this.slaveIds.includes(brokerId)
    if (!isKnown) this.#save({ ...this.#content, slaves, slaveIds })
  }

  /** Slaves that the NameServers listed while a RocketMQ broker replicated this one. */
  get registered(): readonly string[] {
    return this.#content.registered
  }

  addRegistered(addresses: readonly string[]): void {
    const registered = [...new Set([...this.registered, ...addresses])].slice(-SLAVES_MAX)
    if (addresses.some((address) => !this.registered.includes(address)))
      this.#save({ ...this.#content, registered })
  }

  /** Records that a former slave is the master now. */
  recordReplacedBy(address: string): void {
    if (this.replacedBy !== address) this.#save({ ...this.#content, replacedBy: address })
  }

  /** Forgets which slave replaced this broker. Called when it follows another, or is made the master again. */
  settled(): void {
    if (this.replacedBy !== '') this.#save({ ...this.#content, replacedBy: '' })
  }

  #save(content: ReplicaGroupState): void {
    this.#disk.mkdirSync(dirname(this.#file.path))
    this.#file.replaceSync(content)
    this.#content = content
  }
}

function decode(content: Buffer): ReplicaGroupState {
  const fields = JsonFields.ofBody(content, 'note about the group')
  // Files of the first version have only `slaves` and `replacedBy`.
  const decision = fields.optionalObject('decision')
  const self = fields.optionalObject('self')
  return {
    self: self && {
      address: self.text('address'),
      brokerId: self.integer('brokerId'),
      replicaId: self.text('replicaId'),
    },
    slaves: fields.texts('slaves'),
    replacedBy: fields.text('replacedBy'),
    others: fields.texts('others'),
    wasSlave: fields.flag('wasSlave', false),
    replicaCount: fields.integer('replicaCount', 1),
    isCountLowered: fields.flag('isCountLowered', false),
    masterLogStart: fields.has('masterLogStart') ? fields.integer('masterLogStart') : undefined,
    joining: fields.objects('joining', (each) => ({
      address: each.text('address'),
      countBefore: each.integer('countBefore'),
    })),
    slaveIds: fields.list('slaveIds', readInteger),
    registered: fields.texts('registered'),
    decision: decision && { epoch: decision.text('epoch'), logEnd: decision.integer('logEnd') },
  }
}
