import { type AnyHandler, defineHandler, type KafkaCaller } from '../call.ts'
import { isLibrdkafka } from '../client-kinds.ts'
import { defineApi, type RequestOf, type ResponseOf } from '../codec/api.ts'
import { ErrorCode } from '../codec/error-code.ts'
import {
  array,
  type Draft,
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
import type { GatewayParts } from '../kafka-parts.ts'
import { Refusal } from '../refusal.ts'
import { offsetKeyOf } from '../state/transaction-state.ts'
import { queuesOf } from './add-to-transaction.ts'
import { type Coordinator, fencedByVersion } from './coordinator.ts'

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
            offset: int64,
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

type Request = RequestOf<typeof TxnOffsetCommit>
type Item = Request['topics'][number]['partitions'][number]

/** Adds offsets to a transaction, if its consumer is a member of the group's present generation (KIP-447). */
export function txnOffsetCommit(
  parts: GatewayParts,
  coordinator: Coordinator,
  groups: GroupCoordinator,
): AnyHandler {
  return defineHandler({
    api: TxnOffsetCommit,
    role: 'coordinator',
    permissions: 'perItem',
    audit: 'none',
    handle: (request, call) =>
      coordinator.withProducer(
        request,
        call,
        async (state) => {
          const group = requireGroup(call, request.groupId, ['Sub'])
          coordinator.refuseOvertaken(`offsets ${group}`, request, call)
          if (!state.groups.includes(group))
            throw new Refusal(ErrorCode.INVALID_TXN_STATE, 'the group was not added to an open transaction')
          const error = groups.checkCommit(group, request, true)
          if (error !== 'NONE')
            throw new Refusal(ErrorCode[error], `group ${group} refuses the offsets: ${error}`)
          coordinator.checkPromise(state)
          const offsets = new Map(state.offsets.map((each) => [offsetKeyOf(each), each]))
          const sentAt = parts.state.producerTransactions.position
          const response = responseOf(request, (name) => {
            const queueOf = queuesOf(parts, call, name, 'Sub')
            return ({ leaderEpoch, metadata, offset: given, partition }) => {
              const queue = queueOf(partition)
              if (typeof queue === 'number') return queue
              if ((metadata?.length ?? 0) > OFFSET_METADATA_LENGTH_MAX)
                return ErrorCode.OFFSET_METADATA_TOO_LARGE
              const offset = Math.min(Math.max(given, -1), Number.MAX_SAFE_INTEGER)
              const pending = { ...queue, group, offset, leaderEpoch, metadata: metadata ?? '', sentAt }
              offsets.set(offsetKeyOf(pending), pending)
              return ErrorCode.NONE
            }
          })
          await parts.state.producerTransactions.change({ ...state, offsets: [...offsets.values()] })
          return response
        },
        'content',
      ),
    refuse: (request, { errorCode }, caller) => responseOf(request, () => () => codeFor(errorCode, caller)),
  })
}

function codeFor(errorCode: number, caller: KafkaCaller): number {
  // in this call, the first code is fatal for Java's client. After the second it aborts, and gets the first from its next call
  if (errorCode === ErrorCode.UNKNOWN_PRODUCER_ID && !isLibrdkafka(caller.connection))
    return ErrorCode.ILLEGAL_GENERATION
  // no version of this call has PRODUCER_FENCED
  return fencedByVersion(errorCode, caller, Number.POSITIVE_INFINITY)
}

function responseOf(
  { topics }: Request,
  codesOf: (name: string) => (item: Item) => number,
): Draft<ResponseOf<typeof TxnOffsetCommit>> {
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
