import type { Logger } from '../../base/host.ts'
import type { MessageStore } from '../../store/message-store.ts'

const REFUSAL =
  'too few slaves have the last messages (strictReplication). Start them, or continue with fewer copies: ternmq broker set-replicas'

/**
 * With strict replication, the messages that slaves have not copied in time. A failover would lose them, so consumers
 * do not get them. New messages are refused meanwhile, which bounds the memory.
 */
export class HeldMessages {
  /** Log offset after the held messages; 0 if there are none. */
  end = 0
  /** The log end at startup, until slaves have copied it; then 0. Recovery also queues messages that lack copies. */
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

  /** Holds the messages before `end`, and answers their producers that replication has failed. */
  hold(end: number): void {
    if (this.end === 0) this.#log.error({}, `refusing messages: ${REFUSAL}`)
    this.end = end
    this.#store.refuseForGroup(REFUSAL)
    this.#store.answerUncopied(end)
  }

  /** Called when the log is replicated up to `end`, before it is confirmed. */
  copied(end: number): void {
    if (end >= this.recoveredEnd) this.recoveredEnd = 0
    if (this.end === 0 || end < this.end) return
    this.end = 0
    this.#store.refuseForGroup(undefined)
    this.#log.info({}, 'no message waits for a late slave any more')
  }
}
