import { crc32 } from 'node:zlib'
import type { Bucket } from '../../base/bucket.ts'
import { MqError } from '../../base/errors.ts'
import type { Random } from '../../base/host.ts'
import type { Broker } from '../../broker/broker.ts'
import type { GroupClaim } from '../../broker/tables/tier/tier-state.ts'
import { highestLogEndOf } from '../../store/segments/segment-files.ts'
import { ObjectFault, orFault, writeManifest } from '../format/manifest-log.ts'
import { readBase } from '../format/spares.ts'
import type { LoadedManifest, SnapshotBase } from '../format/tier-manifest.ts'
import { historyUpTo } from '../history/unfold.ts'
import { writeDocument } from '../upload/object-writer.ts'
import { probeBucket } from './probe.ts'
import { SavedTierIdentity } from './saved-tier-identity.ts'
import { archiveEndOf, CLAIM_REFUSALS, evaluateClaim } from './verdict.ts'

interface BucketOwnershipParts {
  readonly broker: Broker
  readonly bucket: Bucket
  readonly random: Random
  readonly isSingleWriter: boolean
}

/** Makes the group's master or leader the bucket's owner, which is the only broker that may write to it. */
export class BucketOwnership {
  readonly #parts: BucketOwnershipParts
  readonly #identity: SavedTierIdentity
  readonly #ownerId: string
  #isElected = false
  #isBucketTested = false
  #isOwner = false
  /** The end of this replica's log when it first polled the bucket. */
  #followedFrom: number | undefined

  constructor(parts: BucketOwnershipParts) {
    const { host, store } = parts.broker
    this.#parts = parts
    this.#identity = new SavedTierIdentity(host.disk, store.settings.rootDir)
    this.#ownerId = this.#newId()
  }

  /** Called when this broker begins to lead. @throws MqError notSupported below the feature level */
  lead(isElected = this.#isElected): GroupClaim {
    const { tierState } = this.#parts.broker
    this.#isElected = isElected
    const known = tierState.claim ?? { storeId: this.#newId(), owners: [], grant: '', isReplaced: false }
    const { grant } = this.#identity.value
    const granted = ['', known.grant, known.storeId].includes(grant)
      ? known
      : { ...known, grant, isReplaced: false }
    // Record this broker's owner id now, so that a slave that takes over knows it even if it misses the claim.
    const claim = granted.owners.length > 0 ? this.#withOwnId(granted) : granted
    if (claim !== tierState.claim) tierState.set(claim)
    return claim
  }

  /** Updates the store's saved relation to the bucket (`TierIdentity`). Called each time a replica polls the bucket. */
  follow(isSlave: boolean, published: LoadedManifest | undefined): void {
    const { store, tierState } = this.#parts.broker
    const seat = this.#identity
    this.#followedFrom ??= store.log.end
    // A store that was copied to a new folder counts as a group member once it replicates from the bucket's owner.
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

  /** Returns the offset up to which a manifest matches this log. Undefined if this group did not write it. */
  sharedEndWith({ manifest }: LoadedManifest): number | undefined {
    const owner = this.#parts.broker.tierState.claim?.owners.find(({ id }) => id === manifest.owner)
    return owner && (owner.until ?? Number.POSITIVE_INFINITY)
  }

  /**
   * Makes this broker the bucket's owner.
   * @param last the newest manifest
   * @param seenNumber the highest manifest number that this store has ever seen
   * @returns the new manifest
   * @throws MqError refused, busy
   */
  async claim(last: LoadedManifest | undefined, seenNumber: number): Promise<LoadedManifest> {
    const { broker, bucket, isSingleWriter, random } = this.#parts
    const claim = this.lead()
    const validEnd = await this.#checkClaim(last, claim)
    if (!this.#isBucketTested) await probeBucket(bucket, random, isSingleWriter)
    this.#isBucketTested = true
    const own = { id: this.#ownerId }
    // Commit the owner id first, so that the next leader knows it. A leader without a quorum fails here.
    if (claim.owners.length === 0) this.#saveClaim(this.#withOwnId(claim))
    if (!(await broker.retention.rules.whenSettled()))
      throw new MqError('busy', 'the group has not confirmed this broker as the owner of the bucket')
    const storeId = last?.manifest.storeId ?? claim.storeId
    this.#identity.change({ storeId, folderId: this.#identity.folderId })
    const next = await this.#nextManifestOf(last, { storeId, validEnd, seenNumber })
    if (!(await writeManifest(bucket, next.manifest)))
      throw new MqError('busy', `another broker has just written to ${bucket.url}`)
    this.#isOwner = true
    const cut = broker.settings.isRaftMember ? undefined : { epoch: next.manifest.epoch, count: 0 }
    this.#saveClaim({ storeId, owners: [own], grant: '', isReplaced: false, cut })
    this.#identity.change({ grant: '', wasSlave: false })
    return next
  }

  async #checkClaim(last: LoadedManifest | undefined, claim: GroupClaim): Promise<number> {
    const { broker, bucket } = this.#parts
    const remote = broker.store.segments.all.filter(({ object }) => object !== undefined)
    const verdict = evaluateClaim(last, {
      claim,
      isCopy: this.#identity.isCopy,
      wasSlave: this.#identity.value.wasSlave && !this.#isOwner,
      isElected: this.#isElected,
      remoteEnd: highestLogEndOf(remote),
      hasTail: last && (await this.#hasArchiveTail(last)),
    })
    if (typeof verdict === 'number') return verdict
    if (verdict === 'replaced' && !claim.isReplaced) {
      this.#saveClaim({ ...claim, isReplaced: true })
      broker.store.tierChanged()
    }
    throw new MqError('refused', `${bucket.url} ${CLAIM_REFUSALS[verdict]}`)
  }

  async #hasArchiveTail({ manifest: { snapshot } }: LoadedManifest): Promise<boolean | undefined> {
    const { log } = this.#parts.broker.store
    const tail = snapshot?.log.tail
    if (!tail || tail.from < log.minOffset) return undefined
    if (tail.end > log.writtenEnd || snapshot.isOutdated) return false
    const bytes = Buffer.alloc(tail.end - tail.from)
    await log.files.readRaw(bytes, tail.from)
    return crc32(bytes) === tail.crc
  }

  async #nextManifestOf(
    last: LoadedManifest | undefined,
    { seenNumber, storeId, validEnd }: { storeId: string; validEnd: number; seenNumber: number },
  ): Promise<LoadedManifest> {
    const { broker, bucket, random } = this.#parts
    const own = { brokerName: broker.settings.brokerName, storeId, owner: this.#ownerId }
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
        ? await writeDocument(bucket, random, epoch, history)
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

  async #baseOf({ manifest: { snapshot } }: LoadedManifest): Promise<SnapshotBase | undefined> {
    const { broker, bucket } = this.#parts
    const base = snapshot && (await orFault(readBase(bucket, snapshot)))
    if (!(base instanceof ObjectFault)) return base
    broker.host.log.warn({ error: base.message }, 'the archive in the bucket is damaged; uploading it again')
    return undefined
  }

  #withOwnId(claim: GroupClaim): GroupClaim {
    const { owners } = claim
    return owners.some(({ id }) => id === this.#ownerId)
      ? claim
      : { ...claim, owners: [...owners, { id: this.#ownerId }] }
  }

  #saveClaim(claim: GroupClaim): void {
    const { scope, tierState } = this.#parts.broker
    if (scope.isClosed) throw new MqError('shuttingDown', 'the broker is shutting down')
    tierState.set(claim)
  }

  #newId(): string {
    return this.#parts.random.bytes(8).toString('hex')
  }
}
