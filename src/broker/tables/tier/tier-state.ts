import { MqError } from '../../../base/errors.ts'
import { INDENTED_JSON } from '../../../base/saved-state.ts'
import { StateFile } from '../../../base/store-file.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import { TIERED } from '../../../store/segments/tier.ts'
import type { BrokerFeature } from '../lifecycle/broker-feature.ts'
import { KeyedTable } from '../metadata/keyed-table.ts'
import { jsonEntries } from '../metadata/table-codec.ts'

/** What a group knows about its place in the bucket. */
export interface GroupClaim {
  readonly storeId: string
  /** The last known owner, and those who have tried to follow it. */
  readonly owners: readonly Owner[]
  /** A store id that an operator has given to this group, until it has claimed the bucket. Else empty. */
  readonly grant: string
  /** Whether an operator has given the bucket to another store. */
  readonly isReplaced: boolean
  /** The last one of the first of `owners`. */
  readonly cut?: TableCut | undefined
}

/** The place of a snapshot among the changes of the tables. Slaves get it in order with these. */
export interface TableCut {
  /** That of the owner's manifests. */
  readonly epoch: number
  readonly count: number
}

/** One master or leader, from its start to its stop. */
export interface Owner {
  readonly id: string
  /** Offset up to which the log is that of this owner. Undefined until another one starts. */
  readonly until?: number | undefined
}

/** What one store knows about itself. */
export interface Seat {
  /** `FileStat.id` of a folder of the store. A copy has another one. */
  readonly folderId: string
  /** These two repeat `GroupClaim` for commands. */
  readonly storeId: string
  readonly grant: string
  /** Whether it has been a slave since it last owned the bucket. */
  readonly wasSlave: boolean
}

export const SEAT_FILE = new StateFile<Seat>('ternmq/tier-seat.json', {
  about: 'shows whether this store is a copy of the one that owns the bucket',
  detectedBy: 'twin',
  repairedFrom: 'twin',
  codec: { encode: INDENTED_JSON.encode, decode: (content) => JSON.parse(content.toString()) },
})

/** Of the only entry. */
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

/** The claim after a start with a log of this end. */
export function endedAt(claim: GroupClaim, end: number): GroupClaim {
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

  /** See `StoreOwner`. */
  get hasTieredGroup(): boolean {
    return (this.claim?.owners.length ?? 0) > 0 && this.#store.damage.hasReplicas()
  }

  get claim(): GroupClaim | undefined {
    return this.table.get(CLAIM_KEY)
  }

  /** @throws MqError notSupported below the feature level */
  set(claim: GroupClaim): void {
    this.table.set(CLAIM_KEY, claim)
  }

  /** Whether the tables here are older than those of a snapshot. */
  isBefore({ count, epoch }: TableCut): boolean {
    const { cut, owners } = this.claim ?? {}
    if (cut?.epoch !== epoch) return (cut?.epoch ?? 0) < epoch
    // the tables of a later master are newer, even if it has missed that cut
    return cut.count < count && owners?.[0]?.until === undefined
  }

  /** Without the bucket, the history would expire after fileReservedTime. */
  checkTables(): void {
    const { segments, tier } = this.#store
    if (tier || segments.all.every(({ object }) => object === undefined)) return
    throw new MqError('badSetting', 'this store has messages in a bucket: set tieredStoreUrl as before')
  }

  /** Also without a bucket: a later owner must know up to where the archive is of this log. */
  start(): void {
    const { claim } = this
    if (claim) this.set(endedAt(claim, this.#store.log.end))
  }
}
