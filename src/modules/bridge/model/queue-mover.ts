import { MqError } from '../../../base/errors.ts'
import type { Queue } from '../../../broker/queues/model/queue.ts'
import type { Taker } from '../../../broker/queues/model/receiver.ts'
import { declarationOf } from '../../amqp/model/rules/queue-arguments.ts'
import { titleOf, unmet } from '../../amqp/model/types/host-error.ts'
import type { TopicAccess } from './topics/topic-access.ts'
import type { Destination } from './types/other-groups.ts'

/** Limits of one call, so that its request gets a response in time. */
const COUNT_MAX = 1024
const WAIT_MS_MAX = 1000

const BUSY_PAUSE_MS = 100

export interface MoveResult {
  readonly moved: number
  /** What the queue still has. */
  readonly ready: number
  readonly unacked: number
}

interface Taken {
  moved: number
  /** Whether the topic's demands were met, by entry of the journal. The engine forgets a demand that has failed. */
  readonly demands: Map<number, Promise<boolean>>
  error: unknown
}

/** Moves the messages of queues into topics. A record is atomic with its ack, or below that feature level precedes it. */
export class QueueMover {
  readonly #access: TopicAccess

  constructor(access: TopicAccess) {
    this.#access = access
  }

  /**
   * Moves some of the first ready messages: none if a quota or the disk requires a pause. `QueueEngine.whenStored` must follow.
   * @throws MqError topicNotExist, invalidParameter; that of `RecordWriter.check` for the first message
   */
  async move(queue: Queue, topicName: string, countMax = COUNT_MAX): Promise<MoveResult> {
    const { engine, scope, topics } = this.#access.parts
    const [topic, title] = [
      this.#access.destination(topicName),
      titleOf('queue', queue.name, queue.shape.space),
    ]
    if (!topic)
      throw unmet(`topic ${topics.require(topicName).name} belongs to the broker, a group or a stream`)
    if (declarationOf(queue.shape).type === 'stream')
      throw unmet(`${title} is a stream, whose messages cannot be removed`)
    const count = Math.min(countMax, engine.statusOf(queue).ready, COUNT_MAX)
    const { demands, error, moved } = await this.#take(queue, topic, count)
    if ((await Promise.all(demands.values())).includes(false))
      throw new MqError('notWritable', `the messages moved to ${topicName} lack its required copies or sync`)
    if (error instanceof MqError && error.kind === 'busy') await scope.sleep(BUSY_PAUSE_MS)
    else if (error && moved === 0) throw error
    const { ready, unacked } = engine.statusOf(queue)
    return { moved, ready, unacked }
  }

  async #take(queue: Queue, topic: Destination, count: number): Promise<Taken> {
    const { parts, writer } = this.#access
    const result: Taken = { moved: 0, demands: new Map(), error: undefined }
    let [left, isLate] = [count, false]
    const taken = new Promise<void>((resolve) => {
      const taker: Taker = {
        deliver: (stored, delivery) => {
          try {
            // after a failure, the remaining requests get that same message
            if (result.error || isLate) return
            const message = parts.hosts.formats.plain(stored)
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
      for (let asked = 0; asked < count; asked++) parts.engine.take(queue, taker)
      if (count === 0) resolve()
    })
    await parts.scope.sleep(WAIT_MS_MAX, taken)
    isLate = true
    return result
  }

  #awaitDemand({ demands }: Taken, bit: number): void {
    const { engine } = this.#access.parts
    if (bit !== 0 && !demands.has(engine.entryNumber))
      demands.set(engine.entryNumber, new Promise((done) => engine.whenStored(done, bit)))
  }
}
