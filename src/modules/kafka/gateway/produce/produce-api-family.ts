import { MqError } from '../../../../base/errors.ts'
import { WorkSlices } from '../../../../base/work-slices.ts'
import { type AnyHandler, type ApiFamily, defineHandler, type KafkaCaller } from '../call.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { Refusal } from '../refusal.ts'
import { BatchStore } from './batch-store.ts'
import { FirstBatchGuard } from './first-batch-guard.ts'
import { PRODUCE, type ProduceRequest } from './produce-api.ts'
import { RunningProduce } from './running-produce.ts'
import { SendQuota } from './send-quota.ts'
import { SequenceGaps } from './sequence-gaps.ts'
import { StreamedProduce } from './streamed-produce.ts'

/** Creates the handler for Produce requests. */
export function produceApiFamily(given: GatewayParts): ApiFamily {
  const { broker, log } = given
  const quota = new SendQuota(broker)
  let isStopped = false
  const parts = {
    ...given,
    quota,
    batches: new BatchStore(given),
    firstBatches: new FirstBatchGuard(),
    gaps: new SequenceGaps(),
    isStopped: () => isStopped,
    slices: new WorkSlices(broker.host.clock),
  }
  const handler: AnyHandler = defineHandler({
    api: PRODUCE,
    role: 'leader',
    permissions: 'perItem',
    audit: 'none',
    // No Raft commit barrier is needed: the store confirms a message only when the group has committed it.
    skipsBarrier: true,
    isPipelined: true,
    handleParts: (request, call) =>
      new StreamedProduce(parts, request, call, () => {
        if (!given.cluster.isLeader) throw new MqError('notLeader', 'this broker is not the leader')
        call.connection.caller.admit(handler, request)
        admit(request, call)
      }),
    handle: (request, call) => {
      admit(request, call)
      new RunningProduce(parts, request, call).start()
      return undefined
    },
    refuse: ({ acks, topics }, error, { connection }) => {
      if (acks !== 0)
        return {
          topics: topics.map(({ name, partitions }) => ({
            name,
            partitions: partitions.map(({ index }) => ({ index, ...error })),
          })),
        }
      // Close the connection, as Kafka does: with acks=0, nothing else makes the client look for the leader again.
      log.warn(
        { peer: connection.address, reason: error.errorMessage },
        'closed the connection of a Kafka producer with acks=0, because its records were refused',
      )
      return undefined
    },
  })
  const stop = (): void => {
    quota.stop()
    isStopped = true
    broker.confirmations.check()
  }
  return { handlers: [handler], stop }
}

/** Checks the `acks` value of a Produce request. @throws Refusal INVALID_REQUIRED_ACKS */
function admit({ acks }: ProduceRequest, { clientId, connection }: KafkaCaller): void {
  connection.producesAs ??= clientId
  if (Math.abs(acks) > 1)
    throw new Refusal(ErrorCode.INVALID_REQUIRED_ACKS, `acks must be 0, 1 or -1 (all), got ${acks}`)
}
