import type { QueueStart } from '../../backup/manifest.ts'
import { MqError } from '../../base/errors.ts'
import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../base/work-slices.ts'
import type { Broker } from '../../broker/broker.ts'
import { orIfUnreadable } from '../../store/consume-queue/unreadable-queues.ts'

/** Returns the start offsets of queues that a restore could derive neither from the log nor from segments. */
export async function queueStartsOf(broker: Broker): Promise<QueueStart[]> {
  const { store } = broker
  const { sizes } = broker.retention
  const { clock, log, queues, segments } = store
  const starts: QueueStart[] = []
  if (log.minOffset === 0) return starts
  const slices = new WorkSlices(clock)
  const yieldToEventLoop = async (): Promise<void> => {
    if (slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
    if (!store.isOpen) throw new MqError('shuttingDown', 'the store is closed')
  }
  for (const topic of new Set([...(await queues.folders.listNames(slices)), ...queues.namesInMemory()])) {
    await yieldToEventLoop()
    for (const queueId of queues.has(topic) ? sizes.queueIdsOf(topic) : []) {
      const start = orIfUnreadable(0, () => queues.existing(topic, queueId)?.logStart ?? 0)
      if (start > segments.sealedEnd({ topic, queueId })) starts.push([topic, queueId, start])
      await yieldToEventLoop()
    }
  }
  return starts
}
