import type { AppendOutcome, AppendWaiter } from '../../../store/append/pending-appends.ts'
import type { TopicQueues } from '../../../store/consume-queue/consume-queue-table.ts'
import type { Topic } from '../../tables/metadata/topic-table.ts'
import type { IncomingMessage } from './incoming-message.ts'
import type { StoredProperties } from './stored-properties.ts'

/** The queue that stores a message (such as a delayed or half message) instead of the one it was sent to. */
export interface Diversion {
  readonly topic: TopicQueues
  readonly queueId: number
  /** Topic whose statistics count the message; undefined: the topic that it was sent to. */
  readonly countedFor?: Topic
  /** TIMER_OUT_MS of a timer message, which is needed to recall it. */
  readonly timerOutMs?: number
  /** Called when the message has been appended to the log. */
  readonly onStored?: () => void
}

/**
 * Lets a feature store a message somewhere else first. Returns undefined if the feature does not
 * apply. Otherwise the function has added the properties that are needed to deliver the message to
 * its topic later.
 * @throws MqError if the message must not be stored at all
 */
export type Divert = (message: IncomingMessage, properties: StoredProperties) => Diversion | undefined

/** Reports the queue id that a diverted message was sent to, not the one that stores it, as RocketMQ does. */
export class DivertedWaiter implements AppendWaiter {
  readonly #waiter: AppendWaiter
  readonly #queueId: number

  constructor(waiter: AppendWaiter, queueId: number) {
    this.#waiter = waiter
    this.#queueId = queueId
  }

  appended(
    outcome: AppendOutcome,
    token: number,
    _queueId: number,
    queueOffset: number,
    physicalOffset: number,
  ): void {
    this.#waiter.appended(outcome, token, this.#queueId, queueOffset, physicalOffset)
  }
}
