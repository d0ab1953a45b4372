// RabbitMQ's management node: two links of one name carry requests and responses (HTTP over AMQP, working draft 06).

import { isBusy } from '../../../../base/errors.ts'
import { Refusal } from '../../jms/model/refusal.ts'
import { VhostDenial } from '../../model/access/vhost-permit.ts'
import { Reader } from '../codec/reader.ts'
import { T } from '../codec/type-codes.ts'
import { Writer } from '../codec/writer.ts'
import { type Attach, writeTerminus } from '../links/attach.ts'
import type { Channel } from '../links/channel.ts'
import { IncomingLink } from '../links/incoming-link.ts'
import { Link } from '../links/link.ts'
import type { IncomingDelivery } from '../links/receipts.ts'
import { type Response, readRequest, writeResponse } from './messages.ts'
import { failureOf, Request } from './requests.ts'

export const MANAGEMENT_ADDRESS = '/management'

const UNSENT_RESPONSES_MAX = 64
const BUSY_RETRY = { pauseMs: 20, countMax: 1500 } as const

interface PairOwner {
  repliesFor(name: string): ReplyLink | undefined
  end(refusal: Refusal): void
}

/** The link that receives management requests. Later frames of the connection wait for each request. */
export class RequestLink extends IncomingLink {
  readonly #session: PairOwner

  constructor(channel: Channel, attach: Attach, session: PairOwner) {
    super(channel, attach)
    this.#session = session
  }

  protected prepare(): undefined {
    return undefined
  }

  protected writeTarget(writer: Writer): void {
    writeTerminus(writer, this.terminus, false)
  }

  protected handleMessage(payload: Reader, receipt: IncomingDelivery): void {
    const replies = this.#session.repliesFor(this.attach.name)
    if (!replies?.hasRoom || receipt.transactionId !== undefined)
      throw new Refusal(
        'invalid',
        `a request needs no transaction, and a receiver with credit and the name ${this.attach.name}`,
      )
    const { id, ...given } = readRequest(payload)
    this.client.peer.countSlowRequest()
    this.channel.container.hold(
      this.#serve(new Request(this.client, given)).then((response) => {
        if (!response) return
        this.client.confirm(receipt)
        replies.add(writeResponse(new Writer(), id, response).bytes)
      }),
    )
  }

  async #serve(request: Request): Promise<Response | undefined> {
    const { host, queues } = this.client.parts.broker
    // Wait for the store, so that counts, purges and deletions include the client's earlier messages.
    await new Promise((resolve) => queues.whenStored(resolve))
    for (let count = 0; this.phase !== 'ended' && !this.client.isEnded; count++) {
      try {
        const response = await request.run()
        if (request.hasDurableChange) await queues.stored(true)
        return response
      } catch (error) {
        if (error instanceof VhostDenial) return void this.#deny(request, error)
        if (!isBusy(error) || count === BUSY_RETRY.countMax) return failureOf(error, this.client.parts.log)
        await new Promise<void>((resolve) => host.clock.after(BUSY_RETRY.pauseMs, resolve))
      }
    }
    return undefined
  }

  /** Ends the session, which is how RabbitMQ's clients expect a missing permission to be reported. */
  #deny({ name }: Request, { message, subject }: VhostDenial): void {
    this.client.permit.audit(name, subject, '', 'refused')
    this.#session.end(new Refusal('security', message))
  }
}

/** The link that sends management responses, pre-settled. */
export class ReplyLink extends Link {
  readonly isPresettled = true
  readonly #unsent: Buffer[] = []
  /** How many of the unsent responses may be sent, because their changes are stored. */
  #readyCount = 0

  get hasRoom(): boolean {
    return this.#unsent.length < UNSENT_RESPONSES_MAX
  }

  add(response: Buffer): void {
    if (this.phase === 'ended') return
    this.client.peer.countMemory(response.length)
    this.#unsent.push(response)
    this.client.confirm(() => {
      this.#readyCount++
      this.resume()
    })
  }

  flow(deliveryCount: number, credit: number, isDrain: boolean): void {
    this.applyCredit(deliveryCount, credit)
    this.resume()
    if (isDrain) this.drain()
  }

  resume(): void {
    const { channel } = this
    for (
      ;
      this.phase === 'open' && this.#readyCount > 0 && Math.min(this.linkCredit, channel.window) > 0;
      this.#readyCount--
    ) {
      const response = this.#unsent.shift() as Buffer
      const writer = channel.beginTransfer(this)
      channel.transfer(this, writer, writer.at, new Reader(response))
      this.client.peer.countMemory(-response.length)
      this.deliveryCount = (this.deliveryCount + 1) | 0
      this.linkCredit--
    }
  }

  protected prepare(): undefined {
    return undefined
  }

  protected describe(writer: Writer): void {
    writeTerminus(writer.int8(T.ubyte, 0), this.terminus, true)
      .encoded(this.attach.remote)
      .null(2)
      .uint(0)
      .null()
  }

  protected release(): void {
    for (const { length } of this.#unsent.splice(0)) this.client.peer.countMemory(-length)
    this.channel.forget(this)
  }
}
