import type { Host } from '../../base/host.ts'
import { RateLimitedLog } from '../../base/rate-limited-log.ts'
import type { Metadata } from '../tables/metadata/metadata.ts'
import { UnreadDeletionWarnings } from '../topics/offsets/unread-deletion-warnings.ts'
import { CarryForward } from './carrying/carry-forward.ts'
import { PartMigration } from './carrying/part-migration.ts'
import { Compactor } from './compaction/compactor.ts'
import { ObsoleteRecords } from './obsolete-records.ts'
import { SpaceHolders } from './space-holders.ts'
import { StartOffsetMover } from './start-offset-mover.ts'
import { TopicRetentionRules } from './topic-retention-rules.ts'
import { TopicSizes } from './topic-sizes.ts'

type ConstructorPartsOf<Class extends abstract new (...args: never) => unknown> =
  ConstructorParameters<Class>[0]

/** What the retention components need from the rest of the broker. */
type RetentionDependencies = Omit<
  ConstructorPartsOf<typeof TopicSizes> &
    ConstructorPartsOf<typeof StartOffsetMover> &
    ConstructorPartsOf<typeof CarryForward> &
    ConstructorPartsOf<typeof Compactor> &
    ConstructorPartsOf<typeof PartMigration> &
    ConstructorPartsOf<typeof TopicRetentionRules> &
    ConstructorPartsOf<typeof SpaceHolders> &
    ConstructorPartsOf<typeof UnreadDeletionWarnings>,
  keyof RetentionParts | 'compactor' | 'random'
> & {
  readonly host: Host
  readonly metadata: Metadata
}

/** The parts of a broker that measure, expire, compact and rewrite the messages of topics. */
export class RetentionParts {
  readonly obsolete: ObsoleteRecords
  readonly sizes: TopicSizes
  readonly startMover: StartOffsetMover
  readonly carryForward: CarryForward
  readonly migration: PartMigration
  readonly rules: TopicRetentionRules
  readonly holders: SpaceHolders
  readonly deletedUnread: UnreadDeletionWarnings

  constructor(given: RetentionDependencies) {
    const { clock, log, random } = given.host
    const parts = () => ({ ...given, ...this })
    this.obsolete = new ObsoleteRecords(given.store, given.metadata)
    this.sizes = new TopicSizes(parts())
    this.startMover = new StartOffsetMover(parts())
    const rewriting = { ...parts(), random: random.fork('kept') }
    this.carryForward = new CarryForward(rewriting)
    this.migration = new PartMigration(parts())
    const compactor = new Compactor({ ...rewriting, log: new RateLimitedLog(log, clock) })
    this.rules = new TopicRetentionRules({ ...parts(), compactor })
    this.holders = new SpaceHolders(parts())
    this.deletedUnread = new UnreadDeletionWarnings(parts())
  }
}
