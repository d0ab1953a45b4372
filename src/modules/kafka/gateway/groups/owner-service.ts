import { MqError } from '../../../../base/errors.ts'
import { unhandledLoss } from '../../model/owner-losses.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { decodeValue, encodeValue } from '../codec/flexible-value.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { errorFieldsOf, Refusal } from '../refusal.ts'
import {
  BATCH_BYTES_MAX,
  BATCH_MS_MAX,
  NO_GROUP,
  type OwnerBatch,
  type OwnerBatchReply,
  type OwnerOutcome,
  type OwnerRequest,
  type OwnerRequestType,
  tooLarge,
  tryAgain,
} from './owner-requests.ts'

/** Handles one request type. @param from the broker group of the requesting coordinator */
export type OwnerRequestHandler<Ask, Answer> = (
  group: string,
  ask: Ask,
  from: string,
) => Answer | Promise<Answer>

interface RegisteredHandler<Ask, Answer> {
  readonly question: OwnerRequestType<Ask, Answer>
  answer(group: string, ask: Ask, from: string): Answer | Promise<Answer>
}

/** Serves request batches from group coordinators. Each needs a one-time ticket, so a delayed old batch is ignored. */
export class OwnerService {
  readonly #parts: GatewayParts
  readonly #handlers = new Map<string, RegisteredHandler<unknown, unknown>>()
  /** The one-time ticket for each coordinator's next batch. Its random prefix invalidates those of earlier leaders. */
  readonly #tickets = new Map<string, { readonly prefix: string; count: number }>()
  /** The highest coordinator epoch seen per slot. A new coordinator can call before the local catalogue lists it. */
  readonly #slotEpochs = new Map<number, number>()

  constructor(parts: GatewayParts) {
    this.#parts = parts
  }

  serve<Ask, Answer>(
    question: OwnerRequestType<Ask, Answer>,
    answer: OwnerRequestHandler<Ask, Answer>,
  ): void {
    const served: RegisteredHandler<Ask, Answer> = { question, answer }
    this.#handlers.set(question.name, served)
  }

  /** Handles a request of this broker's own coordinator, without the network. */
  answer<Ask, Answer>(
    { name }: OwnerRequestType<Ask, Answer>,
    group: string,
    ask: Ask,
  ): Answer | Promise<Answer> {
    return (this.#find(name) as RegisteredHandler<Ask, Answer>).answer(
      group,
      ask,
      this.#parts.state.peers.own,
    )
  }

  async handle(batch: OwnerBatch): Promise<OwnerBatchReply> {
    const { broker, state } = this.#parts
    const { from, questions } = batch
    const next = this.#tickets.get(from) ?? { prefix: broker.host.random.bytes(8).toString('hex'), count: 0 }
    this.#tickets.set(from, next)
    const lossEpoch = unhandledLoss(broker, from, batch.lossEpoch)
    if (lossEpoch > 0 || batch.ticket !== next.prefix + next.count)
      return { ticket: next.prefix + next.count, lossEpoch, outcomes: null }
    const ticket = next.prefix + ++next.count
    const room = { bytes: BATCH_BYTES_MAX }
    const outcomes = await Promise.all(questions.map((each) => this.#outcomeOf(each, from, room)))
    if (questions.some(({ name }) => !this.#handlers.get(name)?.question.isSoft))
      await state.peers.confirmLeadership(BATCH_MS_MAX)
    return { ticket, lossEpoch, outcomes }
  }

  async #outcomeOf(sent: OwnerRequest, from: string, room: { bytes: number }): Promise<OwnerOutcome> {
    try {
      const { answer, question } = this.#find(sent.name)
      if (sent.group !== NO_GROUP) this.#refuseFormerCoordinator(sent)
      const body = encodeValue(
        question.answer,
        await answer(sent.group, decodeValue(question.ask, sent.body), from),
      )
      if (body.length > BATCH_BYTES_MAX) throw tooLarge()
      if (body.length > room.bytes) throw tryAgain('the answers of one batch are too large')
      room.bytes -= body.length
      return { errorCode: ErrorCode.NONE, body }
    } catch (error) {
      if (!(error instanceof Refusal || error instanceof MqError))
        this.#parts.log.error({ err: error, call: sent.name }, 'a request of a Kafka coordinator has failed')
      const { errorCode, errorMessage } = errorFieldsOf(error, 'coordinator')
      return { errorCode, body: Buffer.from(errorMessage) }
    }
  }

  #refuseFormerCoordinator({ group, slotEpoch }: OwnerRequest): void {
    const { slots } = this.#parts.state
    const slot = slots.slotOf(group)
    if (!slots.isCurrent(group, slotEpoch) || slotEpoch < (this.#slotEpochs.get(slot) ?? 0))
      throw new Refusal(ErrorCode.NOT_COORDINATOR, `group ${group} has another coordinator now`)
    this.#slotEpochs.set(slot, slotEpoch)
  }

  #find(name: string): RegisteredHandler<unknown, unknown> {
    const served = this.#handlers.get(name)
    if (served) return served
    throw new MqError('notSupported', `${this.#parts.state.peers.own} does not know the request ${name}`)
  }
}
