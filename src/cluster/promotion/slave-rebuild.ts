import { MqError } from '../../base/errors.ts'
import type { Host } from '../../base/host.ts'
import { adviceForOnlyCopy } from '../../replication/master/admission.ts'
import { findCommonEnd } from '../../replication/slave/common-part.ts'
import { CUT_FOLDER } from '../../store/commit-log/cut-tail.ts'
import type { LogTruncation } from '../../store/copy/log-truncation.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { matchesStoredRecord, remoteRecordAt } from '../master-slave/last-record.ts'
import type { SlaveReplication } from '../master-slave/slave-replication.ts'
import type { GroupRequests } from '../registration/group-requests.ts'

interface SlaveRebuildParts {
  readonly host: Host
  readonly store: MessageStore
  readonly cut: LogTruncation
  readonly requests: GroupRequests
  /** `host:port` of this broker. */
  readonly ownAddress: string
}

/** Plans how a slave that its master refuses can replicate again. `LogTruncation` runs the plan at the next start. */
export class SlaveRebuild {
  readonly #parts: SlaveRebuildParts

  constructor(parts: SlaveRebuildParts) {
    this.#parts = parts
  }

  /**
   * Plans the rebuild, and saves the messages that only this slave has.
   * @param isForced allows a rebuild although the master has none of this slave's messages
   * @returns notes for the operator
   * @throws MqError refused when a rebuild is not possible, or does not help
   */
  async plan(slave: SlaveReplication, isForced: boolean): Promise<string[]> {
    const { ownAddress, store } = this.#parts
    const master = await slave.masterAddress()
    if (master === undefined)
      throw new MqError('refused', 'this slave has no master now: its master must run and be registered')
    await store.log.datasync()
    const start = await slave.logStartOf(master)
    const { refusal } = slave
    if (!refusal?.isDiverged && store.log.end >= start)
      throw new MqError(
        'refused',
        refusal
          ? `a rebuild does not help: ${refusal.reason}`
          : 'this slave needs no rebuild: its master has not refused it. ternmq broker replication shows its state',
      )
    const common = refusal?.commonEnd ?? (await this.#findCommonEnd(master, start))
    if (common === undefined && store.log.end > start && !isForced)
      throw new MqError(
        'refused',
        `the master ${master} has none of the messages of this slave. ${adviceForOnlyCopy(ownAddress)}`,
      )
    return this.#planTruncation(master, start, common)
  }

  /**
   * @param start first offset of the master's log
   * @param common offset up to which both logs are the same, if they have any message in common
   */
  async #planTruncation(master: string, start: number, common: number | undefined): Promise<string[]> {
    const { cut, host, requests, store } = this.#parts
    const { rootDir } = store.settings
    const endsAt = common !== undefined && common >= start && common > store.log.minOffset ? common : 0
    const notes: string[] = []
    const saved =
      common === undefined ? undefined : cut.save(store, host, Math.max(common, store.log.minOffset))
    if (saved)
      notes.push(
        `${saved.recordCount} messages that only this slave had are in ${saved.copiedTo} now. To send them to the master, run on this machine: ternmq store restore ${rootDir} --send`,
      )
    if (common === undefined)
      notes.push(
        `The whole log of this slave is in ${CUT_FOLDER.pathIn(rootDir)} now, as no message of it was found on the master. Delete it when you do not need it.`,
      )
    const isExpired = common !== undefined && endsAt === 0 && store.log.minOffset < Math.min(common, start)
    if (isExpired)
      notes.push(
        `The master has deleted its messages before log offset ${start}. The log of this slave has some of them, and is in ${cut.expiredDir} now. Delete it when you do not need it. To send all its messages again, move its files to ${rootDir}/ternmq/cut, and run: ternmq store restore ${rootDir} --send`,
      )
    const keepsSegments = endsAt === 0 && !store.segments.isEmpty
    if (keepsSegments) notes.push(cut.keptSegmentsNotice)
    // Record the log end to reach, because an emptied slave must not replace its master before it is complete again.
    const completeAt = endsAt > 0 ? 0 : ((await requests.statusAt(master))?.self.logEnd ?? start + 1)
    cut.plan({ endsAt, isKept: common === undefined, isExpired, keepsSegments, completeAt })
    notes.push(
      endsAt > 0 ? `It continues at log offset ${endsAt}.` : 'It copies the whole log of the master again.',
    )
    return notes
  }

  /** Finds where both logs diverge by comparing records, for masters without epochs. */
  #findCommonEnd(master: string, start: number): Promise<number | undefined> {
    const { requests, store } = this.#parts
    const { log } = store
    const range = { from: Math.max(start, log.minOffset), end: log.end }
    return findCommonEnd(log.files, range, async (offset, record) =>
      matchesStoredRecord(await remoteRecordAt(requests, master, offset), record),
    )
  }
}
