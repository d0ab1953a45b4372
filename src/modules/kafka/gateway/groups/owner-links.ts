import { decodeValue, encodeValue } from '../codec/flexible-value.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { OwnerLink } from './owner-link.ts'
import { OWNER_BATCH, type OwnerRequestType } from './owner-requests.ts'
import { type OwnerRequestHandler, OwnerService } from './owner-service.ts'

/** How long `askRunning` waits for another broker group's response. */
const ASK_RUNNING_TIMEOUT_MS = 1000

/** Like `then`, but calls `next` synchronously if the value is not a promise. */
export function andThen<Value, Result>(
  value: Value | Promise<Value>,
  next: (value: Value) => Result | Promise<Result>,
): Result | Promise<Result> {
  return value instanceof Promise ? value.then(next) : next(value)
}

/**
 * Connects a consumer group coordinator with the owners: the broker groups that have the partitions and offsets. An
 * owner starts a consumer group's requests in sending order, or never. So a valid member's offset commit cannot be
 * applied after a read or commit of a later generation.
 */
export class OwnerLinks {
  readonly #parts: GatewayParts
  readonly #service: OwnerService
  readonly #links = new Map<string, OwnerLink>()
  readonly #onLoss: (owner: string) => void
  readonly #stopServing: () => void

  /** @param onLoss must evict the members that may have read from a broker group whose log lost its end */
  constructor(parts: GatewayParts, onLoss: (owner: string) => void) {
    this.#parts = parts
    this.#onLoss = onLoss
    this.#service = new OwnerService(parts)
    this.#stopServing = parts.state.peers.serve(OWNER_BATCH, (batch) => this.#service.handle(batch), {
      awaitsCommit: false,
    })
  }

  /** The other broker groups of the Kafka cluster. */
  get others(): string[] {
    const { groups, own } = this.#parts.state.peers
    return groups.filter((each) => each !== own)
  }

  /** Registers the handler for a request type. A coordinator's next batch waits for the handler's result. */
  serve<Ask, Answer>(
    question: OwnerRequestType<Ask, Answer>,
    answer: OwnerRequestHandler<Ask, Answer>,
  ): void {
    this.#service.serve(question, answer)
  }

  /**
   * Sends a request to one broker group. This broker's own group is called directly.
   * @throws Refusal. The receiver may have acted all the same
   */
  ask<Ask, Answer>(
    owner: string,
    question: OwnerRequestType<Ask, Answer>,
    group: string,
    ask: Ask,
  ): Answer | Promise<Answer> {
    const { peers, slots } = this.#parts.state
    if (owner === peers.own) return this.#service.answer(question, group, ask)
    const link = this.#links.get(owner) ?? new OwnerLink(this.#parts, owner, this.#onLoss)
    this.#links.set(owner, link)
    return link
      .send({
        name: question.name,
        group,
        slotEpoch: slots.epochOf(group),
        body: encodeValue(question.ask, ask),
      })
      .then((body) => decodeValue(question.answer, body))
  }

  /**
   * Sends each owner its own request. Fails if one fails.
   * @returns the responses in the order of `asks`
   */
  askEach<Ask, Answer>(
    question: OwnerRequestType<Ask, Answer>,
    group: string,
    asks: ReadonlyMap<string, Ask>,
  ): Answer[] | Promise<Answer[]> {
    const [first] = asks
    if (first && asks.size === 1)
      return andThen(this.ask(first[0], question, group, first[1]), (answer) => [answer])
    return Promise.all(Array.from(asks, async ([owner, ask]) => this.ask(owner, question, group, ask)))
  }

  /** Sends the same request to all other broker groups. Fails if one fails. */
  async askOthers<Ask, Answer>(
    question: OwnerRequestType<Ask, Answer>,
    group: string,
    ask: Ask,
  ): Promise<Answer[]> {
    return this.askEach(question, group, new Map(this.others.map((owner) => [owner, ask])))
  }

  /** Sends a request to the other broker groups, and omits the responses of those that fail or are slow. */
  async askRunning<Ask, Answer>(
    question: OwnerRequestType<Ask, Answer>,
    group: string,
    ask: Ask,
  ): Promise<Answer[]> {
    const answers: Answer[] = []
    const asked = this.others
      .filter((owner) => (this.#links.get(owner)?.waitedMs ?? 0) < ASK_RUNNING_TIMEOUT_MS)
      .map(async (owner) => answers.push(await this.ask(owner, question, group, ask)))
    if (asked.length > 0)
      await this.#parts.broker.scope.sleep(ASK_RUNNING_TIMEOUT_MS, Promise.allSettled(asked))
    return [...answers]
  }

  stop(): void {
    this.#stopServing()
    for (const link of this.#links.values()) link.stop()
  }
}
