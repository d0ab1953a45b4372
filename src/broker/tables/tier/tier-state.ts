import { MqError } from '../../../base/errors.ts'
import { INDENTED_JSON } from '../../../base/saved-state.ts'
import { StateFile } from '../../../base/store-file.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import { TIERED } from '../../../store/segments/tier.ts'
import type { BrokerFeature } from '../lifecycle/broker-feature.ts'
import { KeyedTable } from '../metadata/keyed-table.ts'
import { jsonEntries } from '../metadata/table-codec.ts'

/** A broker group's record of its ownership of the bucket. */
export interface GroupClaim {
  readonly storeId: string
  /** The bucket's last known owner, followed by the masters that have since tried to take over the bucket. */
  readonly owners: readonly BucketOwner[]
  /** A store id that an operator has granted to this group, until the group has claimed the bucket. Else empty. */
  readonly grant: string
  /** Whether an operator has given the bucket to another store. */
  readonly isReplaced: boolean
  /** The position of the last table snapshot made by the first of `owners`. */
  readonly cut?: TableSnapshotPosition | undefined
}

/** The position of a table snapshot among the table changes. Slaves receive it in order with those changes. */
export interface TableSnapshotPosition {
  /** The ownership period of the bucket in which the snapshot was made, as numbered in the manifests. */
  readonly epoch: number
  readonly count: number
}

/** An owner of the bucket: one master or leader, from its start to its stop. */
export interface BucketOwner {
  readonly id: string
  /** The log offset up to which this bucket owner wrote the log. Undefined until another owner starts. */
  readonly until?: number | undefined
}

/** A store's own identity in tiered storage. It reveals whether the store is a copy of the bucket's owner. */
export interface TierIdentity {
  /** The `FileStat.id` of a folder of the store. A copy of the store has a different one. */
  readonly folderId: string
  /** This and `grant` are copies of the fields in the group's bucket claim (`GroupClaim`), for CLI commands. */
  readonly storeId: string
  readonly grant: string
  /** Whether the store has been a slave since it last owned the bucket. */
  readonly wasSlave: boolean
}

export const TIER_IDENTITY_FILE = new StateFile<TierIdentity>('ternmq/tier-seat.json', {
  about: 'shows whether this store is a copy of the one that owns the bucket',
  detectedBy: 'twin',
  repairedFrom: 'twin',
  codec: { encode: INDENTED_JSON.encode, decode: (content) => JSON.parse(content.toString()) },
})

/** The key of the claim table's only entry. */
export const CLAIM_KEY = 'claim'

export function newClaimTable(): KeyedTable<GroupClaim> {
  return new KeyedTable<GroupClaim>({
    fileName: 'tierClaim.json',
    about: 'id of the store in the bucket, and its last owners',
    journalKind: 'N',
    syncsAtOnce: true,
    requires: TIERED,
    codec: jsonEntries<GroupClaim>({
      read: (fields) => ({
        storeId: fields.text('storeId'),
        owners: fields.objects('owners', (each) => ({
          id: each.text('id'),
          until: each.optionalInteger('until'),
        })),
        grant: fields.text('grant'),
        isReplaced: fields.flag('isReplaced'),
        ...(fields.has('epoch') && {
          cut: { epoch: fields.integer('epoch'), count: fields.integer('count') },
        }),
      }),
      write: ({ cut, ...claim }) => ({ ...claim, ...cut, owners: claim.owners.map((each) => ({ ...each })) }),
    }),
  })
}

/** Returns the bucket claim with each owner's log range capped at offset `end`. Used when a master starts. */
export function withOwnersEndedAt(claim: GroupClaim, end: number): GroupClaim {
  return {
    ...claim,
    owners: claim.owners.map(({ id, until = end }) => ({ id, until: Math.min(until, end) })),
  }
}

/** The part of tiered storage that every broker has, because its group may use a bucket. */
export class TierState implements BrokerFeature {
  readonly table = newClaimTable()
  readonly #store: MessageStore

  constructor(store: MessageStore) {
    this.#store = store
  }

  /** Whether this broker has replicas and its group has owned a bucket. */
  get hasTieredGroup(): boolean {
    return (this.claim?.owners.length ?? 0) > 0 && this.#store.damage.hasReplicas()
  }

  get claim(): GroupClaim | undefined {
    return this.table.get(CLAIM_KEY)
  }

  /** Stores the group's claim to the bucket. @throws MqError notSupported if the feature level is too low */
  set(claim: GroupClaim): void {
    this.table.set(CLAIM_KEY, claim)
  }

  /** Whether this broker's tables are older than a table snapshot. */
  isBefore({ count, epoch }: TableSnapshotPosition): boolean {
    const { cut, owners } = this.claim ?? {}
    if (cut?.epoch !== epoch) return (cut?.epoch ?? 0) < epoch
    // The tables of a later master are newer, even if that master has missed the snapshot's position.
    return cut.count < count && owners?.[0]?.until === undefined
  }

  /** Refuses to start without the bucket that has this store's messages. They would expire after fileReservedTime. */
  checkTables(): void {
    const { segments, tier } = this.#store
    if (tier || segments.all.every(({ object }) => object === undefined)) return
    throw new MqError('badSetting', 'this store has messages in a bucket: set tieredStoreUrl as before')
  }

  /** Records the log's end, even without a bucket: a later owner must know how far the archive matches this log. */
  start(): void {
    const { claim } = this
    if (claim) this.set(withOwnersEndedAt(claim, this.#store.log.end))
  }
}
