import { isBusy } from '../../../../base/errors.ts'
import { forEachInSteps } from '../../../../base/steps.ts'
import { UNSLICED_DELIVERIES_MAX } from '../../../../broker/queues/model/receiver.ts'
import type { JmsHead } from '../../model/jms-message/content.ts'
import { checkName } from '../../model/rules/value-checks.ts'
import { NEEDS_SYNC } from '../../model/types/outcome.ts'
import { isScheduler } from '../model/delay.ts'
import { compositeProperties } from '../model/originals.ts'
import { Refusal } from '../model/refusal.ts'
import type { ConsumeRequest, ConsumerSink, SendRequest, Verdict } from '../model/requests.ts'
import { bindingOf } from './destinations.ts'
import { JmsConsumer } from './jms-consumer.ts'
import { OrderedReplies } from './ordered-replies.ts'
import { SchedulerRequest } from './scheduler.ts'
import { Sender } from './sender.ts'
import { copyOf, Transaction } from './transaction.ts'
import { VhostSession } from './vhost-session.ts'

/** The range of delays before a retry. The maximum is short, because a quota may be raised meanwhile. */
const PAUSE_MS = { min: 5, max: 500 } as const
/** How long a request is retried while the store is busy. Waits for the client's own quota do not count. */
const BUSY_MS_MAX = 30_000

/**
 * Runs the requests of a JMS client. Methods with a reply token never throw, but report to `ClientPeer.answer`; pass
 * errors of other methods to `refuse`. Frames wait while the store is busy or a quota is used up.
 */
export class JmsClient<Token> extends VhostSession<Token> {
  readonly #replies = new OrderedReplies(this.parts, this.peer)
  readonly #sender = new Sender(this, this.destinations)
  /** The `confirm` calls that wait for `settleMany` or `end` to finish. */
  #waitingConfirms: [Token | undefined, boolean][] | undefined

  /** Whether any request was refused, even if its reply is still queued behind earlier ones. */
  get hasRefused(): boolean {
    return this.#replies.hasRefused
  }

  /** Sends a message. @param isAwaited whether the sender expects a reply */
  send(
    sending: SendRequest,
    token: Token | undefined,
    transaction?: Transaction,
    isAwaited: boolean = token !== undefined,
  ): void {
    const { destinations, message } = sending
    this.lastSentTo = destinations
    try {
      if (destinations.length > 1) this.#markComposite(sending)
      if (destinations[0] && isScheduler(destinations[0])) {
        this.destinations.admitSend(destinations[0])
        this.#runSchedulerRequest(
          this.parts.amqp.vhosts.formats.jms(message.format).headOf(message.copy()),
          token,
        )
      } else this.#replies.accept(token, this.#sender.send(sending, transaction, isAwaited))
    } catch (error) {
      if (isBusy(error)) this.#sendLater(copyOf(sending), token, transaction, isAwaited)
      else this.#sendFailed(error, token, transaction)
    }
  }

  /** Replies once all changes so far are stored. @param isDurable whether to wait as for a persistent send */
  confirm(token: Token | undefined, isDurable = false): void {
    if (this.#waitingConfirms) this.#waitingConfirms.push([token, isDurable])
    else this.#replies.accept(token, isDurable && this.parts.settings.jmsSyncSends ? NEEDS_SYNC : 0)
  }

  /**
   * Settles many messages. Outside a transaction, a long list takes several turns, and later frames wait.
   * @param verdict undefined if it differs between the messages
   */
  settleMany(
    tags: readonly number[],
    verdict: Verdict | undefined,
    transaction: Transaction | undefined,
    settle: (tag: number) => void,
  ): void {
    if (transaction || tags.length < UNSLICED_DELIVERIES_MAX) {
      for (const tag of tags) settle(tag)
      return
    }
    const paused =
      verdict === 'consumed' ? [] : [...this.consumers].flatMap(({ readers }) => [...readers.keys()])
    this.#holdReplies(this.parts.broker.queues.runInSlices(forEachInSteps(tags, settle), paused))
  }

  override end(): void {
    if (this.isEnded) return
    super.end()
    this.#holdReplies(this.ending)
  }

  #holdReplies(work: Promise<void> | undefined): void {
    if (!work) return
    const waiting: [Token | undefined, boolean][] = []
    this.#waitingConfirms = waiting
    void this.peer.exclusive(
      work.then(() => {
        this.#waitingConfirms = undefined
        for (const [token, isDurable] of waiting) this.confirm(token, isDurable)
        this.resumeConsumers()
      }),
    )
  }

  refuse(token: Token | undefined, error: unknown): void {
    this.#replies.refuse(token, this.refusalOf(error))
  }

  /** Begins a transaction. @param keepsDelivered whether the client itself redelivers after a rollback */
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
        void this.peer.exclusive(this.#retryWhileBusy(() => this.#commit(transaction, token)).catch(failed))
      else failed(error)
    }
  }

  rollBack(transaction: Transaction): void {
    if (this.transactions.delete(transaction)) transaction.end(false)
  }

  /** Calls `open` once the topics, which may be on other brokers, are looked up. @returns a promise if it must wait */
  whenPrepared({ destinations }: ConsumeRequest, open: () => void): Promise<void> | undefined {
    const waits = destinations.flatMap((each) => this.host.bindings.prepare(bindingOf(each, '')) ?? [])
    if (waits.length > 0) return Promise.all(waits).then(open)
    open()
    return undefined
  }

  /** Starts a consumer, which may deliver at once. For a durable subscription, the next reply waits for a sync. */
  consume(order: ConsumeRequest, sink: ConsumerSink): JmsConsumer {
    if (this.isEnded) throw new Refusal('unavailable', 'the connection has ended')
    const consumer = new JmsConsumer(this, order, sink)
    this.confirm(undefined, order.subscription?.isDurable)
    return consumer
  }

  /** Returns the deduplication key for a producer. It includes the user, so nobody can suppress others' messages. */
  producerOf(id: string): string {
    checkName('the producer id', id)
    return `${this.permit.login.name} ${id}`
  }

  /** Drops the deduplication state of a closed producer. */
  forgetProducer(producer: string): void {
    if (this.parts.broker.queues.isServing) this.parts.amqp.jms.marks.delete(producer)
  }

  #markComposite({ destinations, message }: SendRequest): void {
    if (destinations.some(isScheduler))
      throw new Refusal('destination', 'a request for the scheduler cannot have further destinations')
    const format = this.parts.amqp.vhosts.formats.jms(message.format)
    message.setHead(format.headWith(message, compositeProperties(destinations)))
  }

  /** Runs a scheduler request. As in ActiveMQ, it is not part of a transaction. */
  #runSchedulerRequest(head: JmsHead, token: Token | undefined): void {
    const reply = async (sending: SendRequest): Promise<void> => {
      const send = (): void => this.#replies.accept(undefined, this.#sender.send(sending, undefined, true))
      try {
        send()
      } catch (error) {
        if (!isBusy(error)) throw error
        await this.#retryWhileBusy(send)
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
    for (const { message } of transaction.sendings) message.deductElapsedTtl(this.parts.broker.queues.nowMs)
    this.#replies.accept(undefined, this.#sender.storeAll(transaction.sendings))
    const hasSettled = transaction.settlements.length > 0
    this.transactions.delete(transaction)
    transaction.end(true)
    this.confirm(token, hasSettled)
  }

  #sendLater(
    sending: SendRequest,
    token: Token | undefined,
    transaction: Transaction | undefined,
    isAwaited: boolean,
  ): void {
    const { wholeBytes } = sending.message
    this.peer.countMemory(wholeBytes)
    void this.peer.exclusive(
      this.#retryWhileBusy(() =>
        this.#replies.accept(token, this.#sender.send(sending, transaction, isAwaited)),
      )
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
    this.#replies.refuse(token, refusal)
  }

  async #retryWhileBusy(request: () => void): Promise<void> {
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
