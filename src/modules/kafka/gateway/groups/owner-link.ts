import { messageOf } from '../../../../base/errors.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { Refusal } from '../refusal.ts'
import {
  BATCH_BYTES_MAX,
  BATCH_MS_MAX,
  NO_GROUP,
  type Outcome,
  OWNER_BATCH,
  type SentQuestion,
  tooLarge,
  tryAgain,
} from './owner-questions.ts'

/** The owner handles a batch in one turn. A larger question is sent alone. */
const QUESTIONS_MAX = 256
const SHARED_BYTES_MAX = 256 * 1024

/** A ticket can be refused after a start, and once more if a late batch has used the next one. */
const ATTEMPTS_MAX = 3

interface Waiting extends SentQuestion {
  resolve(answer: Buffer): void
  reject(error: Refusal): void
}

/** Sends questions to one other broker group, one batch at a time. */
export class OwnerLink {
  readonly #parts: GatewayParts
  readonly #owner: string
  readonly #onLoss: (owner: string) => void
  readonly #waiting: Waiting[] = []
  #ticket = ''
  #lossEpoch = 0
  /** Why the last batch has failed. It is logged once. */
  #failure: string | undefined
  /** When the batch that is under way has begun. */
  #beganMs: number | undefined
  #isStopped = false

  constructor(parts: GatewayParts, owner: string, onLoss: (owner: string) => void) {
    this.#parts = parts
    this.#owner = owner
    this.#onLoss = onLoss
  }

  /** For how long it has waited for a response. */
  get waitedMs(): number {
    return this.#beganMs === undefined ? 0 : this.#parts.broker.host.clock.monoMs() - this.#beganMs
  }

  /** @throws Refusal */
  send(question: SentQuestion): Promise<Buffer> {
    if (question.body.length > BATCH_BYTES_MAX) return Promise.reject(tooLarge())
    return new Promise((resolve, reject) => {
      this.#waiting.push({ ...question, resolve, reject })
      if (this.#beganMs === undefined) void this.#sendAll()
    })
  }

  stop(): void {
    this.#isStopped = true
  }

  async #sendAll(): Promise<void> {
    while (this.#waiting.length > 0) {
      const batch = this.#nextBatch()
      this.#beganMs = this.#parts.broker.host.clock.monoMs()
      try {
        await this.#deliver(batch)
        this.#failure = undefined
      } catch (error) {
        const fields = { owner: this.#owner, error: messageOf(error) }
        if (fields.error !== this.#failure && !this.#isStopped)
          this.#parts.log.warn(fields, 'the offsets of Kafka groups at another broker are not available')
        this.#failure = fields.error
        for (const { reject } of [...batch, ...this.#waiting.splice(0)])
          reject(tryAgain(`the offsets at ${fields.owner} are not available: ${fields.error}`))
      }
    }
    this.#beganMs = undefined
  }

  #nextBatch(): Waiting[] {
    let [count, bytes] = [0, 0]
    for (const { body } of this.#waiting) {
      bytes += body.length
      if (count === QUESTIONS_MAX || (count > 0 && bytes > SHARED_BYTES_MAX)) break
      count++
    }
    return this.#waiting.splice(0, count)
  }

  async #deliver(batch: readonly Waiting[]): Promise<void> {
    const { state } = this.#parts
    let questions = batch
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      questions = questions.filter((each) => this.#keeps(each))
      if (questions.length === 0) return
      const call = { from: state.peers.own, ticket: this.#ticket, lossEpoch: this.#lossEpoch, questions }
      const { lossEpoch, outcomes, ticket } = await state.peers.call(
        this.#owner,
        OWNER_BATCH,
        call,
        BATCH_MS_MAX,
      )
      if (outcomes) {
        this.#ticket = ticket
        for (const [at, each] of questions.entries()) settle(each, outcomes[at])
        return
      }
      if (lossEpoch > 0) this.#handleLoss()
      // a deposed leader must not take the ticket of its successor
      await state.peers.confirmLeadership(BATCH_MS_MAX)
      this.#ticket = ticket
      if (lossEpoch === 0) continue
      this.#lossEpoch = lossEpoch
      throw tryAgain('its log may have lost its end, so its consumers join again')
    }
    throw tryAgain(`another broker calls it as the leader of ${state.peers.own}`)
  }

  /** Members whose slot is moving or loading cannot be removed, so the loss stays unhandled until that has ended. */
  #handleLoss(): void {
    const { kafkaGroups, slots } = this.#parts.state
    for (const [name, { members }] of kafkaGroups.table.all)
      if (members && !slots.isServed(name))
        throw tryAgain(`its log may have lost its end, and group ${name} is changing its coordinator`)
    this.#onLoss(this.#owner)
  }

  /** Rejects a question whose consumer group this broker no longer coordinates. */
  #keeps({ group, reject }: Waiting): boolean {
    if (!this.#isStopped && (group === NO_GROUP || this.#parts.state.slots.isServed(group))) return true
    reject(new Refusal(ErrorCode.NOT_COORDINATOR, 'this broker is no longer the coordinator'))
    return false
  }
}

function settle({ reject, resolve }: Waiting, outcome: Outcome | undefined): void {
  if (!outcome) reject(tryAgain('the response of another broker is incomplete'))
  else if (outcome.errorCode === ErrorCode.NONE) resolve(outcome.body)
  else reject(new Refusal(outcome.errorCode, outcome.body.toString()))
}
