import { MqError } from '../../../base/errors.ts'
import type { Queue } from '../../../broker/queues/model/queue.ts'
import type { GetRequest } from '../../../broker/queues/model/receiver.ts'
import { declarationOf } from '../../amqp/model/rules/queue-arguments.ts'
import { invalidRequest, titleOf } from '../../amqp/model/types/vhost-error.ts'
import type { TopicAccess } from './topics/topic-access.ts'
import type { Destination } from './types/other-groups.ts'

/** The most messages that one `move` call moves, so that its request gets a response in time. */
const COUNT_MAX = 1024
const WAIT_MS_MAX = 1000

const BUSY_PAUSE_MS = 100

export interface MoveResult {
  readonly moved: number
  /** The numbers of ready and unacknowledged messages that remain in the queue. */
  readonly ready: number
  readonly unacked: number
}

interface BatchProgress {
  moved: number
  /** Whether each journal entry met the topic's durability settings. Kept here, as the engine forgets failures. */
  readonly demands: Map<number, Promise<boolean>>
  error: unknown
}

/** Moves messages from queues into topics. At old feature levels, the write and the ack are not atomic. */
export class QueueMover {
  readonly #access: TopicAccess

  constructor(access: TopicAccess) {
    this.#access = access
  }

  /**
   * Moves some ready messages from the head of a queue; none if a quota or the disk requires a pause. Call
   * `QueueEngine.whenStored` afterwards.
   * @throws MqError topicNotExist, invalidParameter; the error of `RecordWriter.check` for the first message
   */
  async move(
    queue: Queue,
    topicName: string,
    countMax = COUNT_MAX,
    accepts?: GetRequest['accepts'],
  ): Promise<MoveResult> {
    const { engine, scope, topics } = this.#access.parts
    const [topic, title] = [
      this.#access.destination(topicName),
      titleOf('queue', queue.name, queue.shape.space),
    ]
    if (!topic)
      throw invalidRequest(
        `topic ${topics.require(topicName).name} belongs to the broker, a group or a stream`,
      )
    if (declarationOf(queue.shape).type === 'stream')
      throw invalidRequest(`${title} is a stream, whose messages cannot be removed`)
    const count = Math.min(countMax, engine.statusOf(queue).ready, COUNT_MAX)
    const { demands, error, moved } = await this.#moveBatch(queue, topic, count, accepts)
    if ((await Promise.all(demands.values())).includes(false))
      throw new MqError('notWritable', `the messages moved to ${topicName} lack its required copies or sync`)
    if (error instanceof MqError && error.kind === 'busy') await scope.sleep(BUSY_PAUSE_MS)
    else if (error && moved === 0) throw error
    else if (accepts && count > 0 && moved === 0)
      throw new MqError('noPermission', `a Deny withholds the remaining messages of ${title} from this user`)
    const { ready, unacked } = engine.statusOf(queue)
    return { moved, ready, unacked }
  }

  async #moveBatch(
    queue: Queue,
    topic: Destination,
    count: number,
    accepts: GetRequest['accepts'],
  ): Promise<BatchProgress> {
    const { parts, writer } = this.#access
    const result: BatchProgress = { moved: 0, demands: new Map(), error: undefined }
    let [left, isLate] = [count, false]
    const taken = new Promise<void>((resolve) => {
      const taker: GetRequest = {
        accepts,
        deliver: (stored, delivery) => {
          try {
            // After a failure, the remaining get requests would receive the same message again, so skip them.
            if (result.error || isLate) return
            const message = parts.vhosts.formats.toDefaultFormat(stored)
            writer.check(topic, message)
            this.#awaitDemand(result, writer.writeByKey(topic, message, true))
            delivery.ack()
            result.moved++
          } catch (error) {
            result.error = error
          } finally {
            delivery.release(false)
            taker.empty()
          }
        },
        empty: () => {
          if (--left === 0) resolve()
        },
      }
      for (let asked = 0; asked < count; asked++) parts.engine.getOne(queue, taker)
      if (count === 0) resolve()
    })
    await parts.scope.sleep(WAIT_MS_MAX, taken)
    isLate = true
    return result
  }

  #awaitDemand({ demands }: BatchProgress, bit: number): void {
    const { engine } = this.#access.parts
    if (bit !== 0 && !demands.has(engine.entryNumber))
      demands.set(engine.entryNumber, new Promise((done) => engine.whenStored(done, bit)))
  }
}
