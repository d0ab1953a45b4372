import type { Logger } from '../../base/host.ts'
import type { MessageStore } from '../../store/message-store.ts'

const REFUSAL =
  'too few slaves have the last messages (strictReplication). Start them, or continue with fewer copies: ternmq broker set-replicas'

/**
 * Messages of a strict master that its slaves have not copied in time. A promotion would take them back, so consumers do
 * not get them. New messages are refused meanwhile, which limits their memory.
 */
export class HeldMessages {
  /** Log offset after them; 0 if there are none. */
  end = 0
  /** End of the log at the start, until that has its copies; then 0. Recovery puts held messages into the queues. */
  recoveredEnd = 0
  readonly #store: MessageStore
  readonly #log: Logger

  constructor(store: MessageStore, log: Logger) {
    this.#store = store
    this.#log = log
  }

  get refusal(): string | undefined {
    return this.end > 0 ? REFUSAL : undefined
  }

  /** Tells the producers of the messages before `end` that copies are missing. */
  hold(end: number): void {
    if (this.end === 0) this.#log.error({}, `refusing messages: ${REFUSAL}`)
    this.end = end
    this.#store.refuseForGroup(REFUSAL)
    this.#store.answerUncopied(end)
  }

  /** Called before the log is confirmed up to `end`. */
  copied(end: number): void {
    if (end >= this.recoveredEnd) this.recoveredEnd = 0
    if (this.end === 0 || end < this.end) return
    this.end = 0
    this.#store.refuseForGroup(undefined)
    this.#log.info({}, 'no message waits for a late slave any more')
  }
}
