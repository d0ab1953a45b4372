import { createHash } from 'node:crypto'
import type { VerbContext } from '../../../../admin/verb.ts'
import { MqError } from '../../../../base/errors.ts'
import { groupedBy } from '../../../../base/lists.ts'
import { QueueMover } from '../../amqp091/migration/queue-mover.ts'
import { type DefinitionsReport, itemTitle } from '../../model/types/definitions-report.ts'
import { deliveryLimitRefusal, type LimitedQueue } from './delivery-limit.ts'
import { loginIn, type ManagementApi, pathOf } from './management-api.ts'

interface Job {
  readonly context: VerbContext
  readonly source: ManagementApi
  readonly amqp: URL
  readonly target: ManagementApi
  readonly vhost: string | undefined
  /** The version of the source RabbitMQ. */
  readonly version: string
  readonly ignoreDeliveryLimit: boolean
  /** The report of the definitions import. The results of the move are added to it. */
  readonly report: DefinitionsReport
}

/** A queue or exchange as RabbitMQ lists it. Its message count may be missing or a few seconds old. */
interface ListedResource extends LimitedQueue {
  readonly name: string
  readonly exclusive?: boolean
  readonly auto_delete?: boolean
  readonly messages?: number
}

/** Name prefix of holding queues in RabbitMQ. They keep quorum queue messages that TernMQ did not store. */
export const HOLDING_QUEUE_PREFIX = 'ternmq.held.'

const COLUMNS = 'vhost,name,type,exclusive,auto_delete,messages,arguments,effective_policy_definition'

const NAME_BYTES_MAX = 255

/** Moves the messages of all queues, one queue after the other, and reports what stays at the source. */
export async function moveMessages(job: Job): Promise<void> {
  const { amqp, context, report, source } = job
  const listed = (kind: string): Promise<ListedResource[]> =>
    source.json(`${pathOf(kind, job.vhost)}?columns=${COLUMNS}`)
  const all = await listed('queues')
  const shelters = new Set(all.map((queue) => pathOf(queue.vhost, holdingQueueOf(queue))))
  const queues = all.filter(
    ({ exclusive, name, vhost }) =>
      !exclusive && !shelters.has(pathOf(vhost, name)) && !name.startsWith('amq.'),
  )
  const failed = new Set(report.problems.flatMap(({ isFailure, item }) => (isFailure ? item : [])))
  for (const { name, vhost } of (await listed('exchanges')).filter(
    ({ type }) => type === 'x-delayed-message',
  ))
    report.problems.push({
      item: itemTitle('exchange', name, vhost),
      reason: 'delayed messages stay in RabbitMQ until they are due. Repeat the command then',
      isFailure: false,
    })
  report.taken.messages = 0
  for (const [vhost, ofHost] of groupedBy(queues, (queue) => queue.vhost)) {
    const host = new QueueMover({
      ...(loginIn(amqp) ?? source.login),
      vhost,
      clock: context.clock,
      signal: context.signal,
      connect: () => source.links.connect(amqp),
    })
    for (const queue of ofHost) {
      if (context.signal.aborted) break
      const title = itemTitle('queue', queue.name, vhost)
      const reason = [title, `limits of ${title}`].some((item) => failed.has(item))
        ? 'its definition was not taken, or differs'
        : await moveQueue(job, host, queue)
      if (reason !== undefined)
        report.problems.push({ item: `messages of ${title}`, reason, isFailure: true })
    }
    await host.close()
  }
  if (context.signal.aborted)
    report.problems.push({
      item: 'further messages',
      reason: 'interrupted. Repeat the command to continue',
      isFailure: true,
    })
}

function holdingQueueOf({ name, type }: ListedResource): string | undefined {
  if (type !== 'quorum') return undefined
  const fits = Buffer.byteLength(HOLDING_QUEUE_PREFIX + name) <= NAME_BYTES_MAX
  return HOLDING_QUEUE_PREFIX + (fits ? name : createHash('sha256').update(name).digest('hex'))
}

/** @returns the reason if messages stay at the source */
async function moveQueue(
  { context, ignoreDeliveryLimit, report: { taken }, target, version }: Job,
  host: QueueMover,
  queue: ListedResource,
): Promise<string | undefined> {
  const { messages = 0, name, type, vhost } = queue
  if (name.startsWith(HOLDING_QUEUE_PREFIX))
    return 'they were set aside for a quorum queue that no longer exists. Declare it again at the source, and repeat the command'
  if (type === 'stream')
    return 'messages cannot be removed from a stream. Let its consumers read them at the source'
  const refusal = ignoreDeliveryLimit ? undefined : deliveryLimitRefusal(queue, version)
  let moved = 0
  try {
    const left = await host.move(
      name,
      async (batch) => {
        // Refuse an auto-delete queue before consuming, because RabbitMQ would delete it when the consumer ends.
        if (queue.auto_delete)
          throw new MqError(
            'refused',
            'reading would delete this auto-delete queue. Let its consumers empty it at the source',
          )
        if (batch.length === 0 && refusal !== undefined) return { count: 0, refusal }
        const result = await target.json<{ count: number }>(pathOf('queues', vhost, name, 'messages'), batch)
        moved += result.count
        context.progress(moved, Math.max(moved, messages, 1), name)
        return result
      },
      holdingQueueOf(queue),
    )
    return left > 0
      ? `${left} are still at the source. Stop its publishers, and repeat the command`
      : undefined
  } catch (error) {
    if (error instanceof MqError) return error.message
    throw error
  } finally {
    taken.messages = (taken.messages ?? 0) + moved
  }
}
