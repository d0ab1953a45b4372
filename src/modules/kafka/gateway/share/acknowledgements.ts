import { type IdRanges, pushRange } from '../../../../broker/queues/model/id-ranges.ts'
import type { KafkaCaller } from '../call.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { groupSettingsOf } from '../groups/group-configs.ts'
import { shownIdOf } from '../groups/listed-members.ts'
import { type AckBatch, type AckRequest, AckType } from './share-api.ts'
import type { Acknowledgements } from './share-cursor.ts'
import type { SharePartition } from './share-partition.ts'
import { consumedTopic, type LedPartition, ledPartition, type ShareParts } from './share-parts.ts'
import type { ShareSession } from './share-sessions.ts'

const OUTCOME_BY_ACK_TYPE: Readonly<Record<number, keyof Acknowledgements>> = {
  [AckType.GAP]: 'finished',
  [AckType.ACCEPT]: 'finished',
  [AckType.RELEASE]: 'released',
  [AckType.REJECT]: 'finished',
  [AckType.RENEW]: 'renewed',
}

interface Outcome {
  readonly errorCode: number
  readonly errorMessage?: string
}

export interface AckedTopic {
  readonly topicId: Buffer
  readonly partitions: readonly (Outcome & { readonly partition: number })[]
}

const DONE: Outcome = { errorCode: ErrorCode.NONE }

/** Applies the acknowledgements of a request. Those of one partition succeed or fail together. */
export function acknowledge(
  parts: ShareParts,
  session: ShareSession,
  { topics }: AckRequest,
  caller: KafkaCaller,
): AckedTopic[] {
  return topics.map(({ partitions, topicId }) => {
    const topic = consumedTopic(parts, caller, topicId)
    return {
      topicId,
      partitions: partitions.map(({ acks, partition }) => ({
        partition,
        ...(acks.length === 0
          ? DONE
          : acknowledgePartition(parts, session, ledPartition(parts, topic, partition, false), acks, caller)),
      })),
    }
  })
}

function acknowledgePartition(
  parts: ShareParts,
  session: ShareSession,
  led: LedPartition | number,
  acks: readonly AckBatch[],
  caller: KafkaCaller,
): Outcome {
  if (typeof led === 'number') return { errorCode: led }
  const verdicts = acknowledgementsOf(acks)
  if (!verdicts)
    return {
      errorCode: ErrorCode.INVALID_REQUEST,
      errorMessage: 'acknowledgements must ascend, and have one valid type, or one for each offset',
    }
  const errorCode = ErrorCode.INVALID_RECORD_STATE
  if (verdicts.renewed.length > 0 && !groupSettingsOf(parts, session.group).mayRenew)
    return { errorCode, errorMessage: 'the group may not renew locks (share.renew.acknowledge.enable)' }
  if (verdicts.finished.length + verdicts.released.length > 0 && !parts.broker.metadata.hasRoom)
    return {
      errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE,
      errorMessage: 'the disk has no space for acknowledgements',
    }
  const partition = parts.partitions.find(session.group, led.view.queue)
  if (!partition?.acknowledge(session, verdicts))
    return { errorCode, errorMessage: 'the member does not hold these records. Their locks may have expired' }
  session.trackLocks(partition)
  if (verdicts.renewed[0] === partition.cursor.start) recordHolder(parts, session, partition, caller)
  return DONE
}

/** Lets the tools name the member that holds a partition back by renewing the lock of its first unfinished record. */
function recordHolder(
  { broker }: ShareParts,
  { group, memberId }: ShareSession,
  { offsets, queue }: SharePartition,
  caller: KafkaCaller,
): void {
  const shownId = shownIdOf(memberId, caller.clientId)
  const holder = broker.clients.consumerGroup(group)?.clients.find(({ clientId }) => clientId === shownId)
  if (holder) offsets.activity.recordPull(queue.queueId, holder.connectionId, 0)
}

/** Groups acknowledged offsets into finished, released and renewed. Undefined if the batches are invalid. */
function acknowledgementsOf(acks: readonly AckBatch[]): Acknowledgements | undefined {
  const verdicts: Record<keyof Acknowledgements, IdRanges> = { finished: [], released: [], renewed: [] }
  let at = 0
  for (const { firstOffset, lastOffset, types } of acks) {
    const count = lastOffset - firstOffset + 1
    if (firstOffset < at || count < 1 || (types.length !== 1 && types.length !== count)) return undefined
    at = firstOffset
    for (const type of types) {
      const verdict = OUTCOME_BY_ACK_TYPE[type]
      const end = at + count / types.length
      if (!verdict || !Number.isSafeInteger(end)) return undefined
      pushRange(verdicts[verdict], at, end)
      at = end
    }
  }
  return verdicts
}
