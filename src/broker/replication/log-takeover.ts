import type { Clock, Disk } from '../../base/host.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { BrokerSettings } from '../broker-settings.ts'
import type { BrokerFeature, ReplicaKind } from '../lifecycle/broker-feature.ts'
import type { LogEnd } from '../metadata/logged-table.ts'
import { OwnCommits } from '../offsets/own-commits.ts'
import type { ReadersAhead } from '../offsets/readers-ahead.ts'
import { RestorePoint } from '../offsets/restore-point.ts'

interface Parts {
  readonly settings: BrokerSettings
  readonly store: MessageStore
  readonly clock: Clock
  readonly disk: Disk
  readonly readersAhead: ReadersAhead
}

/** Knows whether the log may have lost its end: in a crash, by a restore, or because it is a slave's copy. */
export class LogTakeover implements BrokerFeature {
  readonly ownCommits = new OwnCommits()
  readonly #restorePoint = new RestorePoint()
  readonly tables = [this.ownCommits, this.#restorePoint]
  readonly #parts: Parts

  constructor(parts: Parts) {
    this.#parts = parts
  }

  follow(kind: ReplicaKind): void {
    if (kind === 'slave') this.ownCommits.isIncomplete = true
  }

  /** Called before the features of a master or leader start. */
  takeOver({ isElected, isInDoubt }: { isInDoubt: boolean; isElected: boolean }): LogEnd {
    const { recovery, settings } = this.#parts.store
    const hasLost = (recovery?.lostCountMax ?? 0) > 0
    const isIncomplete = this.ownCommits.isIncomplete && !isElected
    const isRestored = this.#expectReaders(isIncomplete || hasLost)
    this.ownCommits.isIncomplete = false
    const mayHaveLost = isInDoubt || isIncomplete || isRestored
    // what the recovery of a Raft member removes was not committed, or comes back from the others
    if (this.#parts.settings.isRaftMember || !recovery)
      return { mayHaveLost, isUnsynced: false, hasCrashed: false }
    const hasCrashed = !recovery.wasCleanStop
    const isUnsynced = hasCrashed && settings.flushDiskType === 'ASYNC_FLUSH'
    return { mayHaveLost: mayHaveLost || hasLost, isUnsynced, hasCrashed }
  }

  /**
   * @param hasLost whether the end of the log may have been lost since a broker last added to it
   * @returns whether the log is as a restore has left it
   */
  #expectReaders(hasLost: boolean): boolean {
    const { clock, disk, readersAhead, store } = this.#parts
    const [logEnd, nowMs] = [store.log.end, clock.nowMs()]
    const isRestored = this.#restorePoint.begin(disk, store.settings.rootDir, { logEnd, nowMs })
    const { point } = this.#restorePoint
    if (isRestored) readersAhead.expectAfterRestore(logEnd, undefined)
    else if (hasLost) readersAhead.expect(logEnd)
    else if (point) readersAhead.expectAfterRestore(point.logEnd, nowMs - point.beganMs)
    return isRestored
  }
}
