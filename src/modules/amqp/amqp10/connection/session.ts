import { UNSLICED_DELIVERIES_MAX } from '../../../../broker/queues/model/receiver.ts'
import type { Transaction } from '../../jms/client/transaction.ts'
import { Refusal } from '../../jms/model/refusal.ts'
import type { Verdict } from '../../jms/model/requests.ts'
import { D } from '../codec/descriptors.ts'
import type { Reader } from '../codec/reader.ts'
import { T } from '../codec/type-codes.ts'
import { readEntries } from '../codec/values.ts'
import { type Attach, readAttach } from '../links/attach.ts'
import { Channel, type ConnectionState, SESSION_WINDOW } from '../links/channel.ts'
import { ConditionError, writeError } from '../links/conditions.ts'
import { ConsumerLink } from '../links/consumer-link.ts'
import { CoordinatorLink } from '../links/coordinator-link.ts'
import { readState } from '../links/delivery-state.ts'
import { IncomingLink } from '../links/incoming-link.ts'
import type { Link } from '../links/link.ts'
import { ProducerLink } from '../links/producer-link.ts'
import { MANAGEMENT_ADDRESS, ReplyLink, RequestLink } from '../management/link-pair.ts'

const HANDLE_MAX = 65_535

/** The estimated size of a session or link, for the memory budget. */
const ITEM_BYTES = 2048

/** An AMQP 1.0 session, which passes the frames of one channel to its links. An error closes the connection. */
export class Session {
  readonly #channel: Channel
  readonly #links = new Map<number, Link>()
  /** Set once the broker has sent `end`. Frames are then dropped until the client's `end`. */
  #isEnded = false

  constructor(container: ConnectionState, number: number, begin: Reader) {
    container.client.peer.chargeOf('consumers').reserve(ITEM_BYTES)
    this.#channel = new Channel(container, number, begin)
    this.#reply((channel) =>
      channel
        .frame(D.begin)
        .int16(T.ushort, number)
        .uint(0)
        .uint(SESSION_WINDOW)
        .uint(SESSION_WINDOW)
        .uint(HANDLE_MAX),
    )
  }

  get awaitsWindow(): boolean {
    return this.#channel.hasPendingTransfers
  }

  handle(performative: number, fields: Reader, payload: Reader): void {
    if (this.#isEnded) return
    if (performative === D.transfer) this.#transfer(fields, payload)
    else if (performative === D.disposition) this.#disposition(fields)
    else if (performative === D.flow) this.#flow(fields)
    else if (performative === D.attach) this.#attach(readAttach(fields, this.#channel.container.logIgnored))
    else if (performative === D.detach) this.#remove(this.#linkOf(fields.integer())).detach(fields.flag())
    else
      throw new ConditionError(
        'illegal-state',
        `the performative 0x${performative.toString(16)} is not allowed in a session`,
      )
  }

  end(refusal?: Refusal): void {
    if (this.#isEnded) return
    this.#endLinks()
    this.#isEnded = true
    this.#reply((channel) => writeError(channel.frame(D.end), refusal))
  }

  /** Frees the session and its links without sending a frame. */
  release(): void {
    this.#endLinks()
    this.#channel.container.client.peer.chargeOf('consumers').count(-ITEM_BYTES)
  }

  /** Returns the response link of the management link pair with this name. */
  repliesFor(name: string): ReplyLink | undefined {
    for (const link of this.#links.values())
      if (link instanceof ReplyLink && link.attach.name === name) return link
    return undefined
  }

  #endLinks(): void {
    this.#channel.unsettled.clear()
    for (const link of this.#links.values()) this.#remove(link).end()
  }

  #attach(attach: Attach): void {
    const { bytes, handle } = attach
    const { peer } = this.#channel.container.client
    if (handle < 0 || handle > HANDLE_MAX)
      throw new ConditionError(
        'connection:framing-error',
        `a handle must be 0 to ${HANDLE_MAX}, got ${handle}`,
      )
    if (this.#links.has(handle))
      throw new ConditionError('session:handle-in-use', `the handle ${handle} is in use`)
    peer.chargeOf('consumers').reserve(ITEM_BYTES + 2 * bytes)
    const link = this.#linkFor(attach)
    this.#links.set(handle, link)
    peer.countSlowRequest()
    link.open()
  }

  #linkFor(attach: Attach): Link {
    const channel = this.#channel
    if (attach.terminus?.address === MANAGEMENT_ADDRESS)
      return attach.isReceiver ? new ReplyLink(channel, attach) : new RequestLink(channel, attach, this)
    if (attach.isReceiver) return new ConsumerLink(channel, attach)
    return new (attach.isCoordinator ? CoordinatorLink : ProducerLink)(channel, attach)
  }

  #remove(link: Link): Link {
    const { peer } = this.#channel.container.client
    this.#links.delete(link.handle)
    peer.chargeOf('consumers').count(-ITEM_BYTES - 2 * link.attach.bytes)
    peer.countSlowRequest()
    return link
  }

  #transfer(fields: Reader, payload: Reader): void {
    const link = this.#linkOf(fields.integer())
    if (!(link instanceof IncomingLink))
      throw new ConditionError('illegal-state', 'a receiver has sent a transfer')
    this.#channel.nextIncomingId = (this.#channel.nextIncomingId + 1) | 0
    link.transfer(fields, payload)
  }

  #flow(fields: Reader): void {
    const wasShut = this.#channel.window === 0
    this.#channel.readFlow(fields)
    const handle = fields.integer()
    const link = handle < 0 ? undefined : this.#linkOf(handle)
    if (link) link.flow(fields.integer(), fields.integer(), fields.skip().flag())
    else fields.skip(4)
    if (wasShut) this.#resumeLinks()
    if (fields.flag()) this.#echoFlow(link)
    for (const key of fields.hasMore ? readEntries(fields.map()).keys() : [])
      this.#channel.container.logIgnored(`flow property ${key}`)
  }

  #echoFlow(link: Link | undefined): void {
    if (link) this.#channel.container.client.confirm(() => link.sendFlow())
    else this.#reply((channel) => channel.flow())
  }

  /** Resumes the links round-robin, so that the first one cannot fill the window each time. */
  #resumeLinks(): void {
    const [first] = this.#links
    for (const link of this.#links.values()) link.resume()
    if (first && this.#links.delete(first[0])) this.#links.set(...first)
  }

  #disposition(fields: Reader): void {
    // Ignore a sender's dispositions, because the broker settles incoming messages itself.
    if (!fields.flag()) return
    const first = fields.integer()
    const last = fields.integer(first)
    const isSettled = fields.flag()
    const stateAt = fields.at
    const { isAnnotated, transactionId, verdict } = readState(fields)
    if (isAnnotated) this.#channel.container.logIgnored('annotations of the outcome modified')
    if (!verdict && !isSettled) return
    const transaction =
      transactionId === undefined ? undefined : this.#channel.container.transactions.get(transactionId)
    if (transactionId !== undefined && !transaction)
      throw new ConditionError(
        'transaction:unknown-id',
        'the transaction of a disposition is not declared, or has ended',
      )
    const span = (last - first) >>> 0
    const before = transaction?.settlements.length ?? 0
    this.#settleRange(first, span, verdict, transaction)
    if (transaction && transaction.settlements.length - before <= span && this.#channel.mayBeDropped(first))
      transaction.failure ??= new Refusal('invalid', 'it acknowledges messages of a closed link')
    if (!isSettled)
      this.#sendDisposition(first, last, Buffer.from(fields.buffer.subarray(stateAt, fields.at)))
  }

  #sendDisposition(first: number, last: number, state: Buffer): void {
    this.#reply((channel) =>
      channel.frame(D.disposition).flag(false).uint(first).uint(last).flag(true).encoded(state),
    )
  }

  #settleRange(
    first: number,
    span: number,
    verdict: Verdict | undefined,
    transaction: Transaction | undefined,
  ): void {
    const { container, unsettled } = this.#channel
    if (span > 0) container.client.peer.countSlowRequest()
    if (!transaction && Math.min(span, unsettled.size) >= UNSLICED_DELIVERIES_MAX)
      container.client.settleMany([...unsettled.keys()], verdict, undefined, (id) => {
        if ((id - first) >>> 0 <= span) this.#settle(id, verdict, undefined)
      })
    else if (span < unsettled.size)
      for (let step = 0; step <= span; step++) this.#settle((first + step) | 0, verdict, transaction)
    else
      for (const id of unsettled.keys())
        if ((id - first) >>> 0 <= span) this.#settle(id, verdict, transaction)
  }

  #settle(id: number, verdict: Verdict | undefined, transaction: Transaction | undefined): void {
    const { unsettled } = this.#channel
    const delivery = unsettled.get(id)
    unsettled.delete(id)
    delivery?.held.settle(delivery.tag, delivery.link.verdictOf(verdict), transaction)
  }

  #linkOf(handle: number): Link {
    const link = this.#links.get(handle)
    if (!link) throw new ConditionError('session:unattached-handle', `no link has the handle ${handle}`)
    return link
  }

  #reply(write: (channel: Channel) => void): void {
    const { client, wire } = this.#channel.container
    client.confirm(() => {
      write(this.#channel)
      wire.send()
    })
  }
}
