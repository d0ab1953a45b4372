import { WorkSlices } from '../../../base/work-slices.ts'
import { defineHandler, type Feature } from '../call.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { Refusal } from '../refusal.ts'
import { BatchStore } from './batch-store.ts'
import { FirstBatches } from './first-batches.ts'
import { PRODUCE } from './produce-api.ts'
import { RunningProduce } from './running-produce.ts'
import { SendQuota } from './send-quota.ts'
import { SequenceGaps } from './sequence-gaps.ts'

/** Produce. */
export function produceFeature(given: GatewayParts): Feature {
  const { broker, log } = given
  const quota = new SendQuota(broker)
  let isStopped = false
  const parts = {
    ...given,
    quota,
    batches: new BatchStore(given),
    firstBatches: new FirstBatches(),
    gaps: new SequenceGaps(),
    isStopped: () => isStopped,
    slices: new WorkSlices(broker.host.clock),
  }
  const handler = defineHandler({
    api: PRODUCE,
    role: 'leader',
    permissions: 'perItem',
    audit: 'none',
    // the store confirms a message only when the group has committed it
    skipsBarrier: true,
    isPipelined: true,
    handle: (request, call) => {
      call.connection.producesAs ??= call.clientId
      if (Math.abs(request.acks) > 1)
        throw new Refusal(
          ErrorCode.INVALID_REQUIRED_ACKS,
          `acks must be 0, 1 or -1 (all), got ${request.acks}`,
        )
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
      // as in Kafka: only this makes the client look for the leader again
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
