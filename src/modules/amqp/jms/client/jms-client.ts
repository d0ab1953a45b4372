import { isBusy } from '../../../../base/errors.ts'
import { forEachInSteps } from '../../../../base/steps.ts'
import { FEW_DELIVERIES } from '../../../../broker/queues/model/receiver.ts'
import type { JmsHead } from '../../model/jms-message/content.ts'
import { checkName } from '../../model/rules/value-checks.ts'
import { NEEDS_SYNC } from '../../model/types/outcome.ts'
import { isScheduler } from '../model/delay.ts'
import { compositeProperties } from '../model/originals.ts'
import { Refusal } from '../model/refusal.ts'
import type { ConsumerOrder, Sending, Sink, Verdict } from '../model/requests.ts'
import { Answers } from './answers.ts'
import { bindingOf } from './destinations.ts'
import { HostSession } from './host-session.ts'
import { JmsConsumer } from './jms-consumer.ts'
import { SchedulerRequest } from './scheduler.ts'
import { Sender } from './sender.ts'
import { copyOf, Transaction } from './transaction.ts'

/** Pauses before a request is repeated. A quota may be raised in the meantime. */
const PAUSE_MS = { min: 5, max: 500 } as const
/** Later frames wait meanwhile. Waits for the client's own quota do not count. */
const BUSY_MS_MAX = 30_000

/**
 * The operations of a client. Those with a token never throw: their results go to `ClientPeer.answer`. While the store
 * is busy or a quota is used up, the connection handles no further frame. Pass the errors of the others to `refuse`.
 */
export class JmsClient<Token> extends HostSession<Token> {
  readonly #answers = new Answers(this.parts, this.peer)
  readonly #sender = new Sender(this, this.destinations)
  /** The calls of `confirm` that wait for `settleMany` or `end`. */
  #waiting: [Token | undefined, boolean][] | undefined

  /** Whether any request was refused, even if its answer still waits for earlier ones. */
  get hasRefused(): boolean {
    return this.#answers.hasRefused
  }

  /** @param isAwaited whether the sender expects an answer */
  send(
    sending: Sending,
    token: Token | undefined,
    transaction?: Transaction,
    isAwaited: boolean = token !== undefined,
  ): void {
    const { destinations, message } = sending
    this.hasSent = true
    try {
      if (destinations.length > 1) this.#markComposite(sending)
      if (destinations[0] && isScheduler(destinations[0])) {
        this.destinations.admitSend(destinations[0])
        this.#manage(this.parts.amqp.hosts.formats.jms(message.format).headOf(message.copy()), token)
      } else this.#answers.accept(token, this.#sender.send(sending, transaction, isAwaited))
    } catch (error) {
      if (isBusy(error)) this.#sendLater(copyOf(sending), token, transaction, isAwaited)
      else this.#sendFailed(error, token, transaction)
    }
  }

  /** Answers when all changes so far are stored. @param isDurable whether they need what a persistent send needs */
  confirm(token: Token | undefined, isDurable = false): void {
    if (this.#waiting) this.#waiting.push([token, isDurable])
    else this.#answers.accept(token, isDurable && this.parts.settings.jmsSyncSends ? NEEDS_SYNC : 0)
  }

  /**
   * Runs an acknowledgement. A long one outside of a transaction runs in slices, and its answer and later frames wait.
   * @param verdict undefined if it differs between the messages
   */
  settleMany(
    tags: readonly number[],
    verdict: Verdict | undefined,
    transaction: Transaction | undefined,
    settle: (tag: number) => void,
  ): void {
    if (transaction || tags.length < FEW_DELIVERIES) {
      for (const tag of tags) settle(tag)
      return
    }
    const paused =
      verdict === 'consumed' ? [] : [...this.consumers].flatMap(({ readers }) => [...readers.keys()])
    this.#holdAnswers(this.parts.broker.queues.inSlices(forEachInSteps(tags, settle), paused))
  }

  override end(): void {
    if (this.isEnded) return
    super.end()
    this.#holdAnswers(this.ending)
  }

  #holdAnswers(work: Promise<void> | undefined): void {
    if (!work) return
    const waiting: [Token | undefined, boolean][] = []
    this.#waiting = waiting
    void this.peer.exclusive(
      work.then(() => {
        this.#waiting = undefined
        for (const [token, isDurable] of waiting) this.confirm(token, isDurable)
        this.resumeConsumers()
      }),
    )
  }

  refuse(token: Token | undefined, error: unknown): void {
    this.#answers.refuse(token, this.refusalOf(error))
  }

  /** @param keepsDelivered whether the client itself delivers its messages again after a rollback */
  begin(keepsDelivered: boolean): Transaction {
    const transaction = new Transaction(this.peer.chargeOf('transactions'), this.window, keepsDelivered)
    this.transactions.add(transaction)
    return transaction
  }

  commit(transaction: Transaction, token: Token | undefined): void {
    const failed = (error: unknown): void => {
      const refusal = this.refusalOf(error)
      this.rollBack(transaction)
      this.refuse(
        token,
        refusal.reason === 'unavailable'
          ? refusal
          : new Refusal('rolledBack', `the transaction is rolled back: ${refusal.message}`),
      )
    }
    try {
      this.#commit(transaction, token)
    } catch (error) {
      if (isBusy(error))
        void this.peer.exclusive(this.#repeat(() => this.#commit(transaction, token)).catch(failed))
      else failed(error)
    }
  }

  rollBack(transaction: Transaction): void {
    if (this.transactions.delete(transaction)) transaction.end(false)
  }

  /** Calls `open` when `consume` can follow: the topics may be on other brokers. @returns a promise if that is later */
  whenPrepared({ destinations }: ConsumerOrder, open: () => void): Promise<void> | undefined {
    const waits = destinations.flatMap((each) => this.host.bindings.prepare(bindingOf(each, '')) ?? [])
    if (waits.length > 0) return Promise.all(waits).then(open)
    open()
    return undefined
  }

  /** Deliveries can precede the next answer. That waits for a durable subscription as for a persistent send. */
  consume(order: ConsumerOrder, sink: Sink): JmsConsumer {
    if (this.isEnded) throw new Refusal('unavailable', 'the connection has ended')
    const consumer = new JmsConsumer(this, order, sink)
    this.confirm(undefined, order.subscription?.isDurable)
    return consumer
  }

  /** For `Sending.producer`. One user cannot suppress the messages of another. */
  producerOf(id: string): string {
    checkName('the producer id', id)
    return `${this.permit.login.name} ${id}`
  }

  /** Called when a producer is closed, and repeats nothing any more. */
  forgetProducer(producer: string): void {
    if (this.parts.broker.queues.isServing) this.parts.amqp.jms.marks.delete(producer)
  }

  #markComposite({ destinations, message }: Sending): void {
    if (destinations.some(isScheduler))
      throw new Refusal('destination', 'a request for the scheduler cannot have further destinations')
    const format = this.parts.amqp.hosts.formats.jms(message.format)
    message.setHead(format.headWith(message, compositeProperties(destinations)))
  }

  /** As in ActiveMQ, the request is no part of a transaction. */
  #manage(head: JmsHead, token: Token | undefined): void {
    const reply = async (sending: Sending): Promise<void> => {
      const send = (): void => this.#answers.accept(undefined, this.#sender.send(sending, undefined, true))
      try {
        send()
      } catch (error) {
        if (!isBusy(error)) throw error
        await this.#repeat(send)
      }
    }
    void this.peer.exclusive(
      new SchedulerRequest(this, head).run(reply).then(
        () => this.confirm(token, true),
        (error) => this.#sendFailed(error, token, undefined),
      ),
    )
  }

  #commit(transaction: Transaction, token: Token | undefined): void {
    if (transaction.failure) throw transaction.failure
    if (!this.transactions.has(transaction)) throw new Refusal('invalid', 'it has ended')
    for (const { message } of transaction.sendings) message.age(this.parts.broker.queues.nowMs)
    this.#answers.accept(undefined, this.#sender.storeAll(transaction.sendings))
    const hasSettled = transaction.settlements.length > 0
    this.transactions.delete(transaction)
    transaction.end(true)
    this.confirm(token, hasSettled)
  }

  #sendLater(
    sending: Sending,
    token: Token | undefined,
    transaction: Transaction | undefined,
    isAwaited: boolean,
  ): void {
    const { wholeBytes } = sending.message
    this.peer.countMemory(wholeBytes)
    void this.peer.exclusive(
      this.#repeat(() => this.#answers.accept(token, this.#sender.send(sending, transaction, isAwaited)))
        .catch((error) => this.#sendFailed(error, token, transaction))
        .finally(() => this.peer.countMemory(-wholeBytes)),
    )
  }

  #sendFailed(error: unknown, token: Token | undefined, transaction: Transaction | undefined): void {
    const refusal = this.refusalOf(error)
    if (transaction) transaction.failure ??= refusal
    else if (token === undefined)
      this.parts.log.warn(
        { peer: this.peer.address, reason: refusal.message },
        'refused a message whose sender expects no answer',
      )
    this.#answers.refuse(token, refusal)
  }

  async #repeat(request: () => void): Promise<void> {
    const { clock } = this.parts.broker.host
    for (let busyMs = 0; ; ) {
      const quotaMs = Math.min(this.#sender.quotaWaitMs, PAUSE_MS.max)
      await new Promise<void>((resolve) => clock.after(quotaMs || PAUSE_MS.min, resolve))
      if (this.isEnded) throw new Refusal('unavailable', 'the connection has ended')
      try {
        return request()
      } catch (error) {
        busyMs += quotaMs > 0 ? 0 : PAUSE_MS.min
        if (!isBusy(error) || busyMs > BUSY_MS_MAX) throw error
      }
    }
  }
}
