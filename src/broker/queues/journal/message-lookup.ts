import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import { Unpacker } from '../model/packing.ts'
import { QueueMessage } from '../model/queue-message.ts'
import { unpackMessage } from './message-record.ts'
import { RecordWindow } from './record-window.ts'
import { readBody } from './shared-bodies.ts'
import { listedTargets } from './targets.ts'

/** Reads stored messages by their ids. */
export class MessageLookup extends RecordWindow {
  /** The object that each `read` fills and returns. Valid until the store is used again. */
  readonly message = new QueueMessage()
  readonly #store: MessageStore

  constructor(store: MessageStore, messages: ConsumeQueue) {
    super(store, messages)
    this.#store = store
  }

  /**
   * Returns the decoded message with this id; `cold` if it must be loaded first.
   * @param queueId the queue whose `queueData` the message gets
   */
  read(id: number, count = 1, queueId = -1): QueueMessage | 'lost' | 'cold' {
    const { message } = this
    const result = this.find(id, count)
    if (result !== 'found') return result === 'cold' ? result : 'lost'
    const sharedAt = unpackMessage(this.record, message, queueId)
    message.id = id
    return sharedAt < 0 || readBody(this.#store, message, sharedAt) ? message : 'lost'
  }

  /**
   * Returns the first id in a range whose message was added to a queue, even if it has left the queue since; else `end`.
   * @throws as `load`
   */
  async firstSentTo(queueId: number, from: number, end: number): Promise<number> {
    this.forget()
    for (let id = from; id < end; id++) {
      let result = this.find(id)
      for (; result === 'cold'; result = this.find(id)) await this.load()
      if (result === 'missing') continue
      const { bodyAt, bodyEnd, buffer } = this.record
      for (const target of listedTargets(new Unpacker(buffer, bodyAt, bodyEnd)))
        if (target.queueId === queueId) return id
    }
    return end
  }

  /** Returns the engine time at which a message was stored; undefined if the message is lost. */
  storedMsOf(id: number): Promise<number | undefined> {
    return this.fetch(id, (record) => {
      unpackMessage(record, this.message, -1)
      return this.message.storedMs
    })
  }

  /** Loads a message and returns a copy with its own memory; undefined if the message is lost. */
  async copyOf(id: number, queueId = -1): Promise<QueueMessage | undefined> {
    for (this.forget(); ; await this.load()) {
      const message = this.read(id, 1, queueId)
      if (message !== 'cold') return message === 'lost' ? undefined : message.copy()
    }
  }
}
