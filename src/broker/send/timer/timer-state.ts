import { MqError } from '../../../base/errors.ts'
import type { Clock, Disk, Logger } from '../../../base/host.ts'
import type { Scope } from '../../../base/scope.ts'
import type { Arrivals } from '../../../store/consume-queue/arrivals.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { BrokerSettings } from '../../broker-settings.ts'
import type { BrokerFeature } from '../../tables/lifecycle/broker-feature.ts'
import { DeletionMarks } from '../../tables/metadata/deletion-marks.ts'
import type { BrokerCounters } from '../../topics/stats/broker-counters.ts'
import type { BrokerStats } from '../../topics/stats/broker-stats.ts'
import type { MessageCopier } from '../message-copier.ts'
import { AlreadyDeliveredTimers } from './already-delivered-timers.ts'
import { InFlightTimers } from './in-flight-timers.ts'
import { TimerIndex } from './index/timer-index.ts'
import { TimerCounts } from './timer-counts.ts'
import { TIMERS_FOLDER } from './timer-snapshot.ts'
import type { TimerTopicReader } from './timer-topic-reader.ts'

/** Number of timers in memory above which they are written to a run. */
export const HEAP_SIZE_MAX = 65_536

/** Milliseconds until a failed timer operation is retried. */
export const RETRY_INTERVAL_MS = 1000

export interface TimerParts {
  readonly settings: BrokerSettings
  readonly store: MessageStore
  readonly clock: Clock
  readonly scope: Scope
  readonly disk: Disk
  readonly log: Logger
  readonly arrivals: Arrivals
  readonly copier: MessageCopier
  readonly counters: BrokerCounters
  readonly stats: BrokerStats
  readonly policies: { topics(): Iterable<string> }
  readonly features: readonly TimerFeature[]
}

/** A feature that has timers of its own. */
export interface TimerFeature extends BrokerFeature {
  /** Whether the timers for this topic must survive a full disk, which may delete other timers. */
  hasDurableTimers?(topic: string): boolean
  /** Returns how many of the waiting timers for this topic will not be delivered. */
  cancelledTimers?(topic: string): number
}

/** What the parts of `TimerSchedule` share. */
export class TimerState {
  /** Whether the disk is full while timers wait that must not be deleted. All timers then use its spare space. */
  readonly mustDrain: () => boolean
  readonly store: MessageStore
  readonly clock: Clock
  readonly scope: Scope
  readonly disk: Disk
  readonly log: Logger
  readonly dir: string
  readonly index: TimerIndex
  readonly flights = new InFlightTimers()
  readonly counts: TimerCounts
  readonly copies: AlreadyDeliveredTimers
  /** Reads new messages of the timer topic. Undefined before the start. */
  topicReader: TimerTopicReader | undefined
  /** Whether the last snapshot is outdated. */
  isChanged = false
  /** Set while `TimerIndexRewriter` changes the index or waits for it. No other index operation begins meanwhile. */
  rewriting: Promise<void> | undefined

  constructor(parts: TimerParts, mustDrain: () => boolean) {
    this.mustDrain = mustDrain
    this.store = parts.store
    this.clock = parts.clock
    this.scope = parts.scope
    this.disk = parts.disk
    this.log = parts.log
    this.dir = TIMERS_FOLDER.pathIn(parts.store.settings.rootDir)
    this.index = new TimerIndex(parts.disk, this.dir)
    this.counts = new TimerCounts(new DeletionMarks(parts.store))
    this.copies = new AlreadyDeliveredTimers({ ...parts, counts: this.counts })
  }

  /** Removes the in-flight timers whose copies are confirmed, and updates the pending counts. */
  settle(): void {
    const nowMs = this.clock.nowMs()
    for (const weight of this.flights.settle(this.store.confirmedEnd)) this.counts.remove(weight, nowMs)
    // Reset the counts when no timer is left, because timers whose records had expired were never subtracted.
    if (this.flights.isEmpty && this.index.isLoaded && !this.index.first) this.counts.clear(nowMs)
  }

  /**
   * Waits for the end of the turn.
   * @throws MqError shuttingDown if the broker is stopping
   */
  async endOfTurn(): Promise<void> {
    await new Promise<void>((resolve) => this.clock.endOfTurn(resolve))
    if (this.scope.isClosed) throw new MqError('shuttingDown', 'the broker is shutting down')
  }
}
