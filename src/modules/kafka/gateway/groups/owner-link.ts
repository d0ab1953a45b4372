import { messageOf } from '../../../../base/errors.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { Refusal } from '../refusal.ts'
import {
  BATCH_BYTES_MAX,
  BATCH_MS_MAX,
  NO_GROUP,
  OWNER_BATCH,
  type OwnerOutcome,
  type OwnerRequest,
  tooLarge,
  tryAgain,
} from './owner-requests.ts'

/** Maximum requests per batch, which the receiver handles in one turn. A larger request is sent alone. */
const REQUESTS_MAX = 256
const BATCHED_BYTES_MAX = 256 * 1024

/** Attempts per batch. A batch needs the receiver's current one-time ticket, which can be stale twice in a row. */
const ATTEMPTS_MAX = 3

interface QueuedRequest extends OwnerRequest {
  resolve(answer: Buffer): void
  reject(error: Refusal): void
}

/** Sends a coordinator's requests to one other broker group, one batch at a time. */
export class OwnerLink {
  readonly #parts: GatewayParts
  readonly #owner: string
  readonly #onLoss: (owner: string) => void
  readonly #waiting: QueuedRequest[] = []
  #ticket = ''
  #lossEpoch = 0
  /** Why the last batch failed. Each new reason is logged once. */
  #failure: string | undefined
  /** When the batch in flight was sent. */
  #beganMs: number | undefined
  #isStopped = false

  constructor(parts: GatewayParts, owner: string, onLoss: (owner: string) => void) {
    this.#parts = parts
    this.#owner = owner
    this.#onLoss = onLoss
  }

  /** How long the batch in flight has waited for its response; 0 if there is none. */
  get waitedMs(): number {
    return this.#beganMs === undefined ? 0 : this.#parts.broker.host.clock.monoMs() - this.#beganMs
  }

  /** Queues a request, and resolves with its encoded response. @throws Refusal */
  send(question: OwnerRequest): Promise<Buffer> {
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

  #nextBatch(): QueuedRequest[] {
    let [count, bytes] = [0, 0]
    for (const { body } of this.#waiting) {
      bytes += body.length
      if (count === REQUESTS_MAX || (count > 0 && bytes > BATCHED_BYTES_MAX)) break
      count++
    }
    return this.#waiting.splice(0, count)
  }

  async #deliver(batch: readonly QueuedRequest[]): Promise<void> {
    const { state } = this.#parts
    let questions = batch
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      questions = questions.filter((each) => this.#checkStillCoordinator(each))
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
        for (const [at, each] of questions.entries()) settleRequest(each, outcomes[at])
        return
      }
      if (lossEpoch > 0) this.#handleLoss()
      // Confirm the leadership first, so that a deposed leader cannot use up the new leader's one-time batch ticket.
      await state.peers.confirmLeadership(BATCH_MS_MAX)
      this.#ticket = ticket
      if (lossEpoch === 0) continue
      this.#lossEpoch = lossEpoch
      throw tryAgain('its log may have lost its end, so its consumers join again')
    }
    throw tryAgain(`another broker calls it as the leader of ${state.peers.own}`)
  }

  /** Evicts group members after the other broker group lost records. Throws while a group is changing coordinator. */
  #handleLoss(): void {
    const { kafkaGroups, slots } = this.#parts.state
    for (const [name, { members }] of kafkaGroups.table.all)
      if (members && !slots.isServed(name))
        throw tryAgain(`its log may have lost its end, and group ${name} is changing its coordinator`)
    this.#onLoss(this.#owner)
  }

  /** Whether this broker still coordinates the request's consumer group. If not, the request is rejected. */
  #checkStillCoordinator({ group, reject }: QueuedRequest): boolean {
    if (!this.#isStopped && (group === NO_GROUP || this.#parts.state.slots.isServed(group))) return true
    reject(new Refusal(ErrorCode.NOT_COORDINATOR, 'this broker is no longer the coordinator'))
    return false
  }
}

function settleRequest({ reject, resolve }: QueuedRequest, outcome: OwnerOutcome | undefined): void {
  if (!outcome) reject(tryAgain('the response of another broker is incomplete'))
  else if (outcome.errorCode === ErrorCode.NONE) resolve(outcome.body)
  else reject(new Refusal(outcome.errorCode, outcome.body.toString()))
}
