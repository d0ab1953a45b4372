import { WorkSlices } from '../../../../base/work-slices.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { PlacementCache } from '../../../../cluster/placements.ts'
import type { MessageQueue } from '../../../../protocol/model/message-queue.ts'
import { isReadable } from '../../../../protocol/model/permission.ts'

const QUEUES_PER_STEP = 1024
const QUEUES_PER_SLICE = 16 * QUEUES_PER_STEP

/**
 * Returns a topic's readable queues on all brokers. This broker's queues come from its own table.
 * @returns undefined if no broker has the topic
 */
export async function readableQueuesOf(
  broker: Broker,
  placements: PlacementCache,
  topic: string,
): Promise<MessageQueue[] | undefined> {
  const { brokerName } = broker.settings
  const counts = ((await placements.of(topic))?.queues ?? [])
    .filter((data) => data.brokerName !== brokerName && isReadable(data.perm))
    .map((data) => [data.brokerName, data.readQueueNums] as const)
  const own = broker.topics.get(topic)
  if (own && isReadable(own.config.perm)) counts.push([brokerName, own.readQueueNums])
  const slices = new WorkSlices(broker.host.clock, QUEUES_PER_SLICE)
  const queues: MessageQueue[] = []
  for (const [name, count] of counts)
    for (let queueId = 0; queueId < count; queueId++) {
      if (queueId > 0 && queueId % QUEUES_PER_STEP === 0 && slices.isDue(QUEUES_PER_STEP))
        await slices.pause()
      queues.push({ topic, brokerName: name, queueId })
    }
  return own || queues.length > 0 ? queues : undefined
}
