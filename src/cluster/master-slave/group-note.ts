import { dirname } from 'node:path'
import type { Disk } from '../../base/host.ts'
import { jsonLine, type SavedState } from '../../base/saved-state.ts'
import { StateFile } from '../../base/store-file.ts'
import { JsonFields, readInteger } from '../../protocol/json/json-fields.ts'

/** Slaves that a master remembers, the last ones. */
const SLAVES_MAX = 100

/** Where a broker runs in its group. */
interface Place {
  readonly address: string
  readonly brokerId: number
}

interface Content {
  /** This broker when it last ran. See `GroupNote.replicaIdAt`. */
  readonly self: (Place & { readonly replicaId: string }) | undefined
  /** `host:port` of the slaves that this broker had as their master. */
  readonly slaves: readonly string[]
  /** Their ids. */
  readonly slaveIds: readonly number[]
  /** `host:port` of slaves, some of which are RocketMQ brokers. */
  readonly registered: readonly string[]
  /** See `GroupNote.decision`. */
  readonly decision: Decision | undefined
  /** Address of the former slave that is the master now; '' if there is none. */
  readonly replacedBy: string
  /** `host:port` of the masters that this broker has copied, and of their replicas. 0.2.0 drops it; a master sends it again. */
  readonly others: readonly string[]
  /** Whether this broker was a slave when it last ran. */
  readonly wasSlave: boolean
  /** See `ReplicaCount`. A slave has that of its master. */
  readonly replicaCount: number
  /** Whether an operator has set it at this master. */
  readonly isCountLowered: boolean
  /** See `JoiningSlaves`. */
  readonly joining: readonly Joining[]
  /** See `EarlyDeletion`. */
  readonly masterLogStart: number | undefined
}

export interface Joining {
  readonly address: string
  /** The number of replicas before this slave came. */
  readonly countBefore: number
}

/** An operator's decision that this broker is the master, whatever messages others have. */
interface Decision {
  /** Id of the period of the log that began then. */
  readonly epoch: string
  /** End of the log then. */
  readonly logEnd: number
}

export const GROUP_FILE = new StateFile<Content>('ternmq/group.json', {
  about: 'other brokers that have a copy of the log, such as former slaves, and their number',
  detectedBy: 'twin',
  repairedFrom: 'twin',
  codec: { encode: jsonLine, decode },
})

/**
 * What a master remembers of its group, in a file of its store. When it returns after a failure, it
 * asks its former slaves whether one of them is the master now.
 */
export class GroupNote {
  readonly #disk: Disk
  readonly #file: SavedState<Content>
  readonly #startMs: number
  #content: Content
  /** Slaves since the last start of the broker. */
  #present: readonly string[] = []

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
   * Tells this replica from one that replaces it. A restart can change its address, and a promotion its `brokerId`.
   * If both have changed, the store counts as a copy.
   */
  replicaIdAt({ address, brokerId }: Place): string {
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

  /** Called when this slave learns of its master, or of further replicas. */
  addOthers(addresses: readonly string[]): void {
    const others = [...new Set([...this.#content.others, ...addresses])]
    if (others.length > this.#content.others.length)
      this.#put({ ...this.#content, others: others.slice(-SLAVES_MAX) })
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
      this.#put({ ...this.#content, replicaCount, isCountLowered })
  }

  get joining(): readonly Joining[] {
    return this.#content.joining
  }

  /** @throws the disk's error. The list then holds until a restart */
  setJoining(joining: readonly Joining[]): void {
    this.#content = { ...this.#content, joining: joining.slice(-SLAVES_MAX) }
    this.#put(this.#content)
  }

  get masterLogStart(): number | undefined {
    return this.#content.masterLogStart
  }

  setMasterLogStart(masterLogStart: number | undefined): void {
    if (masterLogStart !== this.masterLogStart) this.#put({ ...this.#content, masterLogStart })
  }

  /** Ids of the slaves. */
  get slaveIds(): readonly number[] {
    return this.#content.slaveIds
  }

  /** The last decision; undefined if there is none. It matters until the log grows. */
  get decision(): Decision | undefined {
    return this.#content.decision
  }

  decided(decision: Decision): void {
    this.#put({ ...this.#content, decision })
  }

  /** Called when this broker begins as a master or a slave. */
  began(isSlave: boolean, place: Place): void {
    const { self } = this.#content
    const isOutdated = self ? self.address !== place.address || self.brokerId !== place.brokerId : isSlave
    const content = { ...this.#content, self: { ...place, replicaId: this.replicaIdAt(place) } }
    if (this.wasSlave !== isSlave) this.#put({ ...content, wasSlave: isSlave, masterLogStart: undefined })
    else if (isOutdated) this.#put(content)
  }

  /** Whether a broker has copied this one since its last start. */
  isSlaveNow(address: string): boolean {
    return this.#present.includes(address)
  }

  addSlave({ address, brokerId }: Place): void {
    if (!this.isSlaveNow(address)) this.#present = [...this.#present, address].slice(-SLAVES_MAX)
    const slaves = [...new Set([...this.slaves, address])].slice(-SLAVES_MAX)
    const slaveIds = [...new Set([...this.slaveIds, brokerId])].slice(-SLAVES_MAX)
    const isKnown = this.slaves.includes(address) && this.slaveIds.includes(brokerId)
    if (!isKnown) this.#put({ ...this.#content, slaves, slaveIds })
  }

  /** Slaves that the NameServers had while a RocketMQ broker copied this one. */
  get registered(): readonly string[] {
    return this.#content.registered
  }

  addRegistered(addresses: readonly string[]): void {
    const registered = [...new Set([...this.registered, ...addresses])].slice(-SLAVES_MAX)
    if (addresses.some((address) => !this.registered.includes(address)))
      this.#put({ ...this.#content, registered })
  }

  /** Called when a former slave is the master now. */
  replaced(address: string): void {
    if (this.replacedBy !== address) this.#put({ ...this.#content, replacedBy: address })
  }

  /** Called when this broker follows another one, or an operator has made it the master again. */
  settled(): void {
    if (this.replacedBy !== '') this.#put({ ...this.#content, replacedBy: '' })
  }

  #put(content: Content): void {
    this.#disk.mkdirSync(dirname(this.#file.path))
    this.#file.replaceSync(content)
    this.#content = content
  }
}

function decode(content: Buffer): Content {
  const fields = JsonFields.ofBody(content, 'note about the group')
  // files of the first version have only the first two fields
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
