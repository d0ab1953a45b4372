import { crc32 } from 'node:zlib'
import type { Bucket } from '../../base/bucket.ts'
import { MqError } from '../../base/errors.ts'
import type { Random } from '../../base/host.ts'
import type { Broker } from '../../broker/broker.ts'
import type { GroupClaim } from '../../broker/tables/tier/tier-state.ts'
import { highestLogEndOf } from '../../store/segments/segment-files.ts'
import { ObjectFault, orFault, writeManifest } from '../format/manifest-log.ts'
import { readBase } from '../format/spares.ts'
import type { Published, SnapshotBase } from '../format/tier-manifest.ts'
import { historyUpTo } from '../history/unfold.ts'
import { ObjectWriter } from '../upload/object-writer.ts'
import { probeBucket } from './probe.ts'
import { SavedSeat } from './seat.ts'
import { archiveEndOf, judge, REFUSALS } from './verdict.ts'

interface Parts {
  readonly broker: Broker
  readonly bucket: Bucket
  readonly random: Random
  readonly isSingleWriter: boolean
}

/** Connects the bucket's owner with the master or leader of the group. */
export class Ownership {
  readonly #parts: Parts
  readonly #seat: SavedSeat
  readonly #id: string
  #isElected = false
  #isProbed = false
  #isOwner = false
  /** End of the log when this replica first looked at the bucket. */
  #followedFrom: number | undefined

  constructor(parts: Parts) {
    const { host, store } = parts.broker
    this.#parts = parts
    this.#seat = new SavedSeat(host.disk, store.settings.rootDir)
    this.#id = this.#newId()
  }

  /** Called when this broker begins to lead. @throws MqError notSupported below the feature level */
  lead(isElected = this.#isElected): GroupClaim {
    const { tierState } = this.#parts.broker
    this.#isElected = isElected
    const known = tierState.claim ?? { storeId: this.#newId(), owners: [], grant: '', isReplaced: false }
    const { grant } = this.#seat.value
    const granted = ['', known.grant, known.storeId].includes(grant)
      ? known
      : { ...known, grant, isReplaced: false }
    // a slave that has messages of this master must know it, also if it misses the claim
    const claim = granted.owners.length > 0 ? this.#withOwn(granted) : granted
    if (claim !== tierState.claim) tierState.set(claim)
    return claim
  }

  /** Called at a replica, before and after each look at the bucket. */
  follow(isSlave: boolean, published: Published | undefined): void {
    const { store, tierState } = this.#parts.broker
    const seat = this.#seat
    this.#followedFrom ??= store.log.end
    // a moved store is no copy if it gets messages from the owner
    const isInGroup =
      published &&
      this.sharedEndWith(published) === Number.POSITIVE_INFINITY &&
      Math.min(archiveEndOf(published), store.confirmedEnd) > this.#followedFrom
    seat.change({
      storeId: tierState.claim?.storeId ?? '',
      ...(isSlave && { wasSlave: true }),
      ...(isInGroup && { folderId: seat.folderId }),
    })
  }

  /** Up to where a manifest is about this log. Undefined if this group has not written it. */
  sharedEndWith({ manifest }: Published): number | undefined {
    const owner = this.#parts.broker.tierState.claim?.owners.find(({ id }) => id === manifest.owner)
    return owner && (owner.until ?? Number.POSITIVE_INFINITY)
  }

  /**
   * Makes this broker the owner.
   * @param last the last manifest
   * @param seenNumber the highest one that this store has ever seen
   * @returns the next manifest
   * @throws MqError refused, busy
   */
  async claim(last: Published | undefined, seenNumber: number): Promise<Published> {
    const { broker, bucket, isSingleWriter, random } = this.#parts
    const claim = this.lead()
    const validEnd = await this.#judge(last, claim)
    if (!this.#isProbed) await probeBucket(bucket, random, isSingleWriter)
    this.#isProbed = true
    const own = { id: this.#id }
    // the next leader must know this owner. A leader without its majority gets no further
    if (claim.owners.length === 0) this.#set(this.#withOwn(claim))
    if (!(await broker.retention.keeper.whenSettled()))
      throw new MqError('busy', 'the group has not confirmed this broker as the owner of the bucket')
    const storeId = last?.manifest.storeId ?? claim.storeId
    this.#seat.change({ storeId, folderId: this.#seat.folderId })
    const next = await this.#successorOf(last, { storeId, validEnd, seenNumber })
    if (!(await writeManifest(bucket, next.manifest)))
      throw new MqError('busy', `another broker has just written to ${bucket.url}`)
    this.#isOwner = true
    const cut = broker.settings.isRaftMember ? undefined : { epoch: next.manifest.epoch, count: 0 }
    this.#set({ storeId, owners: [own], grant: '', isReplaced: false, cut })
    this.#seat.change({ grant: '', wasSlave: false })
    return next
  }

  async #judge(last: Published | undefined, claim: GroupClaim): Promise<number> {
    const { broker, bucket } = this.#parts
    const remote = broker.store.segments.all.filter(({ object }) => object !== undefined)
    const verdict = judge(last, {
      claim,
      isCopy: this.#seat.isCopy,
      wasSlave: this.#seat.value.wasSlave && !this.#isOwner,
      isElected: this.#isElected,
      remoteEnd: highestLogEndOf(remote),
      hasTail: last && (await this.#hasTail(last)),
    })
    if (typeof verdict === 'number') return verdict
    if (verdict === 'replaced' && !claim.isReplaced) {
      this.#set({ ...claim, isReplaced: true })
      broker.store.tierChanged()
    }
    throw new MqError('refused', `${bucket.url} ${REFUSALS[verdict]}`)
  }

  async #hasTail({ manifest: { snapshot } }: Published): Promise<boolean | undefined> {
    const { log } = this.#parts.broker.store
    const tail = snapshot?.log.tail
    if (!tail || tail.from < log.minOffset) return undefined
    if (tail.end > log.writtenEnd || snapshot.isOutdated) return false
    const bytes = Buffer.alloc(tail.end - tail.from)
    await log.files.readRaw(bytes, tail.from)
    return crc32(bytes) === tail.crc
  }

  async #successorOf(
    last: Published | undefined,
    { seenNumber, storeId, validEnd }: { storeId: string; validEnd: number; seenNumber: number },
  ): Promise<Published> {
    const { broker, bucket, random } = this.#parts
    const own = { brokerName: broker.settings.brokerName, storeId, owner: this.#id }
    if (!last) return { manifest: { ...own, number: 1, epoch: 1, formerIds: [], sortedEnd: 0 }, history: [] }
    if (last.manifest.number < seenNumber)
      throw new MqError(
        'refused',
        `${bucket.url} has lost its manifests after number ${last.manifest.number}. Put them back, or stop this broker and run: ternmq tier take-over`,
      )
    const epoch = last.manifest.epoch + 1
    const history = await historyUpTo(bucket, last.history, validEnd)
    const historyKey =
      highestLogEndOf(last.history) > validEnd
        ? await new ObjectWriter(bucket, random, epoch).document(history)
        : last.manifest.history
    const lostBytes = archiveEndOf(last) - validEnd
    if (lostBytes > 0)
      broker.host.log.warn({ lostBytes }, 'the bucket has the end of another log; replacing it with this one')
    const base = await this.#baseOf(last)
    const snapshot = base && last.manifest.snapshot
    const manifest = {
      ...{ ...last.manifest, ...own, epoch, number: last.manifest.number + 1, history: historyKey },
      sortedEnd: Math.min(last.manifest.sortedEnd, validEnd),
      snapshot: snapshot && lostBytes > 0 ? { ...snapshot, isOutdated: true } : snapshot,
    }
    return { manifest, history, base }
  }

  async #baseOf({ manifest: { snapshot } }: Published): Promise<SnapshotBase | undefined> {
    const { broker, bucket } = this.#parts
    const base = snapshot && (await orFault(readBase(bucket, snapshot)))
    if (!(base instanceof ObjectFault)) return base
    broker.host.log.warn({ error: base.message }, 'the archive in the bucket is damaged; uploading it again')
    return undefined
  }

  #withOwn(claim: GroupClaim): GroupClaim {
    const { owners } = claim
    return owners.some(({ id }) => id === this.#id)
      ? claim
      : { ...claim, owners: [...owners, { id: this.#id }] }
  }

  #set(claim: GroupClaim): void {
    const { scope, tierState } = this.#parts.broker
    if (scope.isClosed) throw new MqError('shuttingDown', 'the broker is shutting down')
    tierState.set(claim)
  }

  #newId(): string {
    return this.#parts.random.bytes(8).toString('hex')
  }
}
