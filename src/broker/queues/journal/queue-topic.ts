import type { FormatFeature } from '../../../base/release.ts'
import { QUEUES_TOPIC } from '../../../protocol/model/names.ts'
import { MessageDraft } from '../../../store/append/message-draft.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../../store/message-store.ts'

export const QUEUES_FORMAT_FEATURE: FormatFeature = { name: 'queues', level: 6 }

export const MESSAGES_QUEUE_ID = 0
export const JOURNAL_QUEUE_ID = 1

/** Prepares the records of one queue of `QUEUES_TOPIC`. */
export class TopicDrafts {
  readonly queue: ConsumeQueue
  readonly #draft = new MessageDraft()

  constructor({ store, storeHost }: { store: MessageStore; storeHost: Buffer }, queueId: number) {
    const topic = store.topic(QUEUES_TOPIC)
    this.queue = store.queues.queue(topic, queueId)
    this.#draft.queue = this.queue
    this.#draft.topic = topic.topicBytes
    this.#draft.bornHost = storeHost
    this.#draft.storeHost = storeHost
  }

  /** Returns a record draft with this body. It is valid until the next call. */
  of(body: Buffer, end = body.length): MessageDraft {
    this.#draft.body = body
    this.#draft.bodyEnd = end
    return this.#draft
  }
}
