import type { PendingOffset } from '../../model/transaction-state.ts'
import { type AnyHandler, defineHandler, type KafkaCaller } from '../call.ts'
import { isLibrdkafka } from '../client-kinds.ts'
import { defineApi, type RequestOf, type ResponseOf } from '../codec/api.ts'
import { ErrorCode } from '../codec/error-code.ts'
import {
  array,
  type Draft,
  exactInt64,
  int16,
  int32,
  int64,
  nullable,
  since,
  string,
  struct,
  withDefault,
} from '../codec/schema.ts'
import { requireGroup } from '../groups/group-access.ts'
import type { GroupCoordinator } from '../groups/group-coordinator.ts'
import { OFFSET_METADATA_LENGTH_MAX } from '../groups/offset-commit.ts'
import { adoptGroup, refuseRocketMqGroup } from '../groups/owned-offsets.ts'
import { defineOwnerRequest, EMPTY_BODY } from '../groups/owner-requests.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { Refusal } from '../refusal.ts'
import { queuesOf } from './add-to-transaction.ts'
import { CALL_TIMEOUT_MS, type Owned, termOf } from './branches/branch-calls.ts'
import { fencedByVersion, requireId, type TransactionCoordinator } from './coordinator.ts'
import { addOffsets, FORWARD_OFFSETS } from './forwarded-offsets.ts'

export const TxnOffsetCommit = defineApi({
  key: 28,
  name: 'TxnOffsetCommit',
  versionMin: 0,
  versionMax: 4,
  flexibleSince: 3,
  request: struct({
    transactionalId: string,
    groupId: string,
    producerId: int64,
    producerEpoch: int16,
    generation: since(3, withDefault(int32, -1)),
    memberId: since(3, string),
    instanceId: since(3, nullable(string)),
    topics: array(
      struct({
        name: string,
        partitions: array(
          struct({
            partition: int32,
            offset: exactInt64,
            leaderEpoch: since(2, withDefault(int32, -1)),
            metadata: nullable(string),
          }),
        ),
      }),
    ),
  }),
  response: struct({
    throttleTimeMs: int32,
    topics: array(
      struct({ name: string, partitions: array(struct({ partition: int32, errorCode: int16 })) }),
    ),
  }),
})

/** Asks a broker group to confirm transactional offsets. It refuses if members may have read records that it lost. */
const CONFIRM_TRANSACTION_OFFSETS = defineOwnerRequest({
  name: 'transaction',
  ask: EMPTY_BODY,
  answer: EMPTY_BODY,
  isSoft: true,
})

type Request = RequestOf<typeof TxnOffsetCommit>
type Response = Draft<ResponseOf<typeof TxnOffsetCommit>>
type Item = Request['topics'][number]['partitions'][number]

/**
 * Adds offsets to a transaction, if its consumer is a member of the group's current generation (KIP-447). The request
 * arrives at the group's coordinator, which forwards it to the transaction's coordinator.
 */
export function txnOffsetCommit(
  parts: GatewayParts,
  coordinator: TransactionCoordinator,
  groups: GroupCoordinator,
): AnyHandler {
  const { peers, producerIds, slots } = parts.state
  groups.owners.serve(CONFIRM_TRANSACTION_OFFSETS, (group) => {
    refuseRocketMqGroup(parts, group)
    adoptGroup(parts, group)
    return {}
  })
  const commit = async (request: Request, call: KafkaCaller): Promise<Response> => {
    const { producerEpoch, producerId, transactionalId } = request
    requireId(parts, call, transactionalId)
    const group = requireGroup(call, request.groupId, ['Sub'])
    slots.refuseUnlessServed(group)
    coordinator.refuseOvertaken(`offsets ${group}`, request, call)
    const checkMember = (): void => {
      const error = groups.checkCommit(group, request, true)
      if (error !== 'NONE')
        throw new Refusal(ErrorCode[error], `group ${group} refuses the offsets: ${error}`)
    }
    const { offsets, response } = offsetsOf(parts, call, request, group)
    const order = peers.isMember
      ? { group, term: termOf(parts, group), count: producerIds.nextStamp() }
      : undefined
    const passed = {
      transactionalId,
      producerId,
      producerEpoch,
      clientId: call.clientId,
      group,
      offsets,
      order,
    }
    // Ask the other broker groups, because RocketMQ consumers may have created the group there.
    if (peers.groups.length > 1 && !groups.exists(group)) await groups.withRemotePresence(group, checkMember)
    const holder = slots.ownerOf(transactionalId)
    const owners = new Map(
      offsets.flatMap(({ owner }) => (owner === peers.own ? [] : [[owner, {}] as const])),
    )
    if (holder === peers.own)
      await coordinator.withId(
        transactionalId,
        call,
        (state) => addOffsets(coordinator, state, passed, checkMember),
        'content',
      )
    else {
      checkMember()
      await peers.call(holder, FORWARD_OFFSETS, passed, 2 * CALL_TIMEOUT_MS)
    }
    // Check for data loss only after adding the offsets: from then on, a loss at their broker group aborts the branch.
    if (owners.size > 0) await groups.owners.askEach(CONFIRM_TRANSACTION_OFFSETS, group, owners)
    // Check the membership again: a new generation may have read the old offsets before the new ones became pending.
    if (holder !== peers.own || owners.size > 0) checkMember()
    return response
  }
  return defineHandler({
    api: TxnOffsetCommit,
    role: 'coordinator',
    permissions: 'perItem',
    audit: 'none',
    handle: commit,
    refuse: (request, { errorCode }, caller) =>
      responseOf(request, () => () => errorCodeForClient(errorCode, caller)),
  })
}

/** Returns a request's valid offsets, and the response to send once they are stored. */
function offsetsOf(
  parts: GatewayParts,
  caller: KafkaCaller,
  request: Request,
  group: string,
): { offsets: Owned<PendingOffset>[]; response: Response } {
  const offsets: Owned<PendingOffset>[] = []
  const response = responseOf(request, (name) => {
    const queueOf = queuesOf(parts, caller, name, 'Sub')
    return ({ leaderEpoch, metadata, offset: given, partition }) => {
      const queue = queueOf(partition)
      if (typeof queue === 'number') return queue
      if ((metadata?.length ?? 0) > OFFSET_METADATA_LENGTH_MAX) return ErrorCode.OFFSET_METADATA_TOO_LARGE
      const offset = parts.state.kafkaOffsets.storedFormOf(given < 0 ? -1 : given)
      offsets.push({ ...queue, group, ...offset, leaderEpoch, metadata: metadata ?? '', sentAt: 0 })
      return ErrorCode.NONE
    }
  })
  return { offsets, response }
}

function errorCodeForClient(errorCode: number, caller: KafkaCaller): number {
  // UNKNOWN_PRODUCER_ID is fatal for Java's client here. ILLEGAL_GENERATION makes it abort, and get that error later.
  if (errorCode === ErrorCode.UNKNOWN_PRODUCER_ID && !isLibrdkafka(caller.connection))
    return ErrorCode.ILLEGAL_GENERATION
  // No version of TxnOffsetCommit has the code PRODUCER_FENCED.
  return fencedByVersion(errorCode, caller, Number.POSITIVE_INFINITY)
}

function responseOf({ topics }: Request, codesOf: (name: string) => (item: Item) => number): Response {
  return {
    topics: topics.map(({ name, partitions }) => {
      const codeOf = codesOf(name)
      return {
        name,
        partitions: partitions.map((item) => ({ partition: item.partition, errorCode: codeOf(item) })),
      }
    }),
  }
}
