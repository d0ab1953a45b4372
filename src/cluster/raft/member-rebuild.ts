import { MqError, messageOf } from '../../base/errors.ts'
import type { Host } from '../../base/host.ts'
import type { Divergence, RaftFolder } from '../../replication/raft/log/raft-folder.ts'
import { LogTruncation } from '../../store/copy/log-truncation.ts'
import type { MessageStore } from '../../store/message-store.ts'

interface MemberRebuildParts {
  readonly host: Host
  readonly store: MessageStore
  readonly folder: RaftFolder
}

/**
 * Saves a diverged member's messages before they expire. If that fails, the rebuild saves them.
 * @returns the divergence with the location of the copy
 */
export function withSavedMessages(parts: MemberRebuildParts, divergence: Divergence): Divergence {
  try {
    return save(parts, divergence)
  } catch (error) {
    parts.host.log.error({ error: messageOf(error) }, 'could not save the messages that only this member has')
    return divergence
  }
}

/**
 * Plans to remove the messages that the group lacks at the next opening of the store. The member then joins like one
 * that has lost its Raft log.
 * @returns notes for the operator
 * @throws MqError refused; the disk's error
 */
export function planRebuild(
  parts: MemberRebuildParts,
  divergence: Divergence | undefined,
  hasLeader: boolean,
): string[] {
  const { folder, host, store } = parts
  const { rootDir } = store.settings
  if (!divergence) throw new MqError('refused', 'this member needs no rebuild: it has not diverged')
  if (!hasLeader)
    throw new MqError(
      'refused',
      'the group has no leader that this member could copy. Start the other members',
    )
  const { logOffset, savedTo } = save(parts, divergence)
  const endsAt = logOffset > store.log.minOffset ? logOffset : 0
  const keepsSegments = endsAt === 0 && !store.segments.isEmpty
  const cut = new LogTruncation(host.disk, rootDir)
  cut.plan({ endsAt, isKept: false, keepsSegments, completeAt: 0 })
  folder.markDamaged('its Raft log was given up for a rebuild')
  const next = endsAt > 0 ? `It continues at log offset ${endsAt}.` : 'It copies the whole log again.'
  const notes = keepsSegments ? [cut.keptSegmentsNotice, next] : [next]
  if (savedTo === undefined) return notes
  return [
    `Its messages from log offset ${logOffset} on are in ${savedTo}. To send them to the leader, run on this machine: ternmq store restore ${rootDir} --send`,
    ...notes,
  ]
}

function save({ folder, host, store }: MemberRebuildParts, divergence: Divergence): Divergence {
  if (divergence.savedTo !== undefined) return divergence
  const { logOffset } = divergence
  const cut = new LogTruncation(host.disk, store.settings.rootDir)
  const copy = cut.save(store, host, Math.max(logOffset, store.log.minOffset))
  if (!copy) return divergence
  const saved = { logOffset, savedTo: copy.copiedTo }
  folder.markDiverged(saved)
  host.log.error(
    { ...saved, messages: copy.recordCount },
    'saved the messages of this member that its group may lack',
  )
  return saved
}
