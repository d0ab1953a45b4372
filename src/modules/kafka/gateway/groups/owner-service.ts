import { MqError } from '../../../../base/errors.ts'
import { unhandledLoss } from '../../model/owner-losses.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { decodeValue, encodeValue } from '../codec/flexible-value.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { errorFieldsOf, Refusal } from '../refusal.ts'
import {
  BATCH_BYTES_MAX,
  BATCH_MS_MAX,
  type Batch,
  NO_GROUP,
  type Outcome,
  type Question,
  type Reply,
  type SentQuestion,
  tooLarge,
  tryAgain,
} from './owner-questions.ts'

/** @param from the broker group of the coordinator */
export type Answerer<Ask, Answer> = (group: string, ask: Ask, from: string) => Answer | Promise<Answer>

interface Served<Ask, Answer> {
  readonly question: Question<Ask, Answer>
  answer(group: string, ask: Ask, from: string): Answer | Promise<Answer>
}

/** Answers the questions of coordinators. Each batch uses up a ticket, so one that another has overtaken does nothing. */
export class OwnerService {
  readonly #parts: GatewayParts
  readonly #served = new Map<string, Served<unknown, unknown>>()
  /** By coordinator. The random prefix invalidates the tickets of earlier leaders. */
  readonly #tickets = new Map<string, { readonly prefix: string; count: number }>()
  /** By slot. A new coordinator can call before the catalogue shows it here. */
  readonly #slotEpochs = new Map<number, number>()

  constructor(parts: GatewayParts) {
    this.#parts = parts
  }

  serve<Ask, Answer>(question: Question<Ask, Answer>, answer: Answerer<Ask, Answer>): void {
    const served: Served<Ask, Answer> = { question, answer }
    this.#served.set(question.name, served)
  }

  /** Answers the coordinator of this broker. */
  answer<Ask, Answer>({ name }: Question<Ask, Answer>, group: string, ask: Ask): Answer | Promise<Answer> {
    return (this.#find(name) as Served<Ask, Answer>).answer(group, ask, this.#parts.state.peers.own)
  }

  async handle(batch: Batch): Promise<Reply> {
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
    if (questions.some(({ name }) => !this.#served.get(name)?.question.isSoft))
      await state.peers.confirmLeadership(BATCH_MS_MAX)
    return { ticket, lossEpoch, outcomes }
  }

  async #outcomeOf(sent: SentQuestion, from: string, room: { bytes: number }): Promise<Outcome> {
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

  #refuseFormerCoordinator({ group, slotEpoch }: SentQuestion): void {
    const { slots } = this.#parts.state
    const slot = slots.slotOf(group)
    if (!slots.isCurrent(group, slotEpoch) || slotEpoch < (this.#slotEpochs.get(slot) ?? 0))
      throw new Refusal(ErrorCode.NOT_COORDINATOR, `group ${group} has another coordinator now`)
    this.#slotEpochs.set(slot, slotEpoch)
  }

  #find(name: string): Served<unknown, unknown> {
    const served = this.#served.get(name)
    if (served) return served
    throw new MqError('notSupported', `${this.#parts.state.peers.own} does not know the request ${name}`)
  }
}
