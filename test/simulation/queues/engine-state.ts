import { JOURNAL_QUEUE_ID } from '#ternmq/broker/queues/journal/queue-topic.ts'
import type { QueueEngine } from '#ternmq/broker/queues/queue-engine.ts'
import { amqpModel } from '#ternmq/modules/amqp/model/amqp-model.ts'
import { SEQUENCES_KIND } from '#ternmq/modules/amqp/model/jms/producer-sequences.ts'
import { JOURNAL_KINDS } from '#ternmq/modules/mqtt/model/state/parts.ts'
import { QUEUES_TOPIC } from '#ternmq/protocol/model/names.ts'
import type { TopicQueue } from '#ternmq/protocol/model/topic-queue.ts'
import type { ServerMachine } from '../cluster/server-machine.ts'

/** Describes all that the journal of the queues has left in the memory of a replica. */
export function engineStateOf({ address, system }: ServerMachine): string[] {
  if (!system?.broker?.queues.isLoaded) return [`no queues at ${address}: ${system?.broker?.queues.problem}`]
  const { queues } = system.broker
  const { vhosts } = system.broker.feature(amqpModel)
  const { coveredEnd, doubtedEnd, nextQueueId, shiftMs } = queues.state
  const items: unknown[] = [{ coveredEnd, doubtedEnd, nextQueueId, shiftMs }]
  for (const queue of queues.state.all()) {
    items.push([queue.id, queue.name, queue.shape])
    for (const list of queue.lists().filter(({ count }) => count > 0)) {
      const { bytes, level, mark, mayExpire, returns = [] } = list
      items.push([
        queue.name,
        level,
        bytes,
        mark,
        mayExpire,
        [...returns].sort(),
        list.rangesFrom(0, list.count),
      ])
    }
  }
  for (const { bindings, exchanges } of vhosts.all()) {
    for (const { name, type } of exchanges.all()) items.push([name, type])
    for (const { destination, key, source } of bindings.all()) items.push([source, key, destination])
  }
  return [...items.map((item) => JSON.stringify(item)), ...clientStateOf(queues)]
}

function* clientStateOf({ definitions }: QueueEngine): Generator<string> {
  for (const [name, kind] of Object.entries({ ...JOURNAL_KINDS, producer: SEQUENCES_KIND }))
    for (const text of definitions.get(kind)?.checkpointItems() ?? []) if (text) yield `${name} ${text}`
}

/** Whether a record belongs to the engine, and a replica may have dropped it. */
export function isDeadFor(engine: QueueEngine, { queueId, topic }: TopicQueue, offset: number): boolean {
  if (topic !== QUEUES_TOPIC || !engine.exactBases) return false
  if (queueId === JOURNAL_QUEUE_ID) return offset < engine.exactBases.spareBase
  const lists = [...engine.state.all()].flatMap((queue) => queue.lists())
  return lists.every((list) => list.rangesFrom(offset, 1)[0] !== offset)
}
