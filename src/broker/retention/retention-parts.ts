import type { Host } from '../../base/host.ts'
import { SparseLog } from '../../base/sparse-log.ts'
import type { Metadata } from '../tables/metadata/metadata.ts'
import { DeletedUnread } from '../topics/offsets/deleted-unread.ts'
import { Carrier } from './carrying/carrier.ts'
import { PartMigration } from './carrying/part-migration.ts'
import { Compactor } from './compaction/compactor.ts'
import { ObsoleteRecords } from './obsolete-records.ts'
import { SpaceHolders } from './space-holders.ts'
import { StartMover } from './start-mover.ts'
import { TopicKeeper } from './topic-keeper.ts'
import { TopicSizes } from './topic-sizes.ts'

type Part<Class extends abstract new (...args: never) => unknown> = ConstructorParameters<Class>[0]

/** What the classes below need besides each other. */
type Parts = Omit<
  Part<typeof TopicSizes> &
    Part<typeof StartMover> &
    Part<typeof Carrier> &
    Part<typeof Compactor> &
    Part<typeof PartMigration> &
    Part<typeof TopicKeeper> &
    Part<typeof SpaceHolders> &
    Part<typeof DeletedUnread>,
  keyof RetentionParts | 'compactor' | 'random'
> & {
  readonly host: Host
  readonly metadata: Metadata
}

/** The parts of a broker that measure, expire, compact and rewrite the messages of topics. */
export class RetentionParts {
  readonly obsolete: ObsoleteRecords
  readonly sizes: TopicSizes
  readonly startMover: StartMover
  readonly carrier: Carrier
  readonly migration: PartMigration
  readonly keeper: TopicKeeper
  readonly holders: SpaceHolders
  readonly deletedUnread: DeletedUnread

  constructor(given: Parts) {
    const { clock, log, random } = given.host
    const parts = () => ({ ...given, ...this })
    this.obsolete = new ObsoleteRecords(given.store, given.metadata)
    this.sizes = new TopicSizes(parts())
    this.startMover = new StartMover(parts())
    const rewriting = { ...parts(), random: random.fork('kept') }
    this.carrier = new Carrier(rewriting)
    this.migration = new PartMigration(parts())
    const compactor = new Compactor({ ...rewriting, log: new SparseLog(log, clock) })
    this.keeper = new TopicKeeper({ ...parts(), compactor })
    this.holders = new SpaceHolders(parts())
    this.deletedUnread = new DeletedUnread(parts())
  }
}
