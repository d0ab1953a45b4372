import type { JmsClient } from '../../jms/client/jms-client.ts'
import { Refusal } from '../../jms/model/refusal.ts'
import type { Address } from '../../model/jms-message/address.ts'
import type { Destination } from '../../model/jms-message/destination.ts'
import { D } from '../codec/descriptors.ts'
import { T } from '../codec/type-codes.ts'
import type { Writer } from '../codec/writer.ts'
import { addressOf, destinationOf, KIND_CAPABILITIES, rabbitAddressOf } from '../message/addresses.ts'
import { type Attach, type Terminus, VOLATILE_QUEUE } from './attach.ts'
import type { Channel } from './channel.ts'
import { writeError } from './conditions.ts'
import type { Token } from './receipts.ts'
import type { Wire } from './wire.ts'

/** RabbitMQ's deprecated addresses, and malformed ones. A queue of that name would hide their messages. */
const OLD_ADDRESS = /^\/(queues|exchanges?|amq\/queue|topic)\//

/** The beginning and the end of a link. An ended link keeps its handle until the client detaches. */
export abstract class Link {
  readonly attach: Attach
  readonly handle: number
  protected readonly channel: Channel
  protected readonly client: JmsClient<Token>
  protected readonly wire: Wire
  /** The broker's end, as the reply states it. */
  protected terminus: Terminus | undefined
  protected phase: 'opening' | 'open' | 'ended' = 'opening'
  protected deliveryCount = 0
  protected linkCredit = 0
  #dynamic: Destination | undefined

  constructor(channel: Channel, attach: Attach) {
    this.attach = attach
    this.handle = attach.handle
    this.channel = channel
    this.client = channel.container.client
    this.wire = channel.container.wire
    this.terminus = attach.terminus
  }

  /** Gets the fields of a `flow`. -1 stands for null. */
  abstract flow(deliveryCount: number, credit: number, isDrain: boolean): void

  /** Called after the reply to `attach`, and when the window of the session opens. */
  abstract resume(): void

  /** An error refuses the link. */
  protected abstract prepare(): Promise<void> | undefined

  /** Adds the fields of `attach` from `rcv-settle-mode` to `max-message-size`. */
  protected abstract describe(writer: Writer, isRefused: boolean): void

  /** @param isClosed whether the client closes the link, instead of only detaching it */
  protected abstract release(isClosed: boolean): void

  open(): void {
    try {
      const work = this.prepare()
      if (work)
        this.channel.container.hold(
          work.then(
            () => this.#accept(),
            (error) => this.#refuse(error),
          ),
        )
      else this.#accept()
    } catch (error) {
      this.#refuse(error)
    }
  }

  /** Handles the client's `detach`. */
  detach(isClosed: boolean): void {
    if (this.phase === 'ended') return
    try {
      this.end(isClosed)
      this.client.confirm(() => this.#sendDetach(isClosed, undefined))
    } catch (error) {
      this.client.refuse((refusal) => this.#sendDetach(isClosed, refusal), error)
    }
  }

  /** Sends no frame. */
  end(isClosed = false): void {
    if (this.phase === 'ended') return
    this.phase = 'ended'
    this.release(isClosed)
    if (this.#dynamic && !this.client.isEnded) this.client.destinations.delete(this.#dynamic, true)
  }

  /** Closes the link for a reason in the broker. */
  ended(error: unknown): void {
    if (this.phase === 'ended') return
    try {
      this.end()
      this.client.refuse((refusal) => this.#sendDetach(true, refusal), error)
    } catch (failure) {
      this.client.peer.fail(failure)
    }
  }

  sendFlow(isDrain = false): void {
    if (this.phase !== 'open') return
    this.channel.flow().uint(this.handle).uint(this.deliveryCount).uint(this.linkCredit).null().flag(isDrain)
    this.wire.send()
  }

  /** Takes the credit of a receiving client. */
  protected grant(deliveryCount: number, credit: number): void {
    const underWay = (this.deliveryCount - Math.max(deliveryCount, 0)) >>> 0
    if (credit >= 0) this.linkCredit = Math.max(credit - underWay, 0)
  }

  /** Uses up the credit. */
  protected drain(): void {
    this.deliveryCount = (this.deliveryCount + this.linkCredit) | 0
    this.linkCredit = 0
    this.sendFlow(true)
  }

  /** Refuses an address that is likely to mean another destination. */
  checked(address: Address): Address {
    const { isRabbitAddress, kind, name } = address
    if (name.startsWith('/queue/')) this.channel.container.note('address prefix /queue/')
    if (isRabbitAddress || kind !== 'queue' || !OLD_ADDRESS.test(name) || this.client.host.queues.find(name))
      return address
    throw new Refusal(
      'unsupported',
      `use /queues/QUEUE or /exchanges/EXCHANGE/KEY instead of the address ${name}`,
    )
  }

  /** Without users, a plain name has the rules of ActiveMQ, where a `user-id` is any text. */
  protected checksUserId(isRabbitAddress: boolean): boolean {
    return isRabbitAddress || !this.client.parts.accounts.isOpen
  }

  /** Creates the destination of a dynamic terminus. @returns undefined without an address */
  protected resolve(terminus: Terminus): Address | undefined {
    const { address, capabilities, isDynamic } = terminus
    const kindCode = KIND_CAPABILITIES.findIndex((each) => capabilities.includes(each))
    if (!isDynamic) return address ? this.checked(destinationOf(address, kindCode)) : undefined
    const isTopic = capabilities.some((each) => each.endsWith('topic'))
    const isRabbitAddress = capabilities.includes(VOLATILE_QUEUE)
    const destination = this.client.destinations.createTemporary(isTopic ? 'tempTopic' : 'tempQueue')
    this.#dynamic = destination
    this.terminus = {
      ...terminus,
      address: (isRabbitAddress ? rabbitAddressOf : addressOf)(destination),
      capabilities: [isRabbitAddress ? VOLATILE_QUEUE : `temporary-${isTopic ? 'topic' : 'queue'}`],
    }
    return { ...destination, isRabbitAddress }
  }

  #accept(): void {
    this.client.confirm(() => {
      this.#sendAttach(false)
      if (this.phase === 'ended') return
      this.phase = 'open'
      this.resume()
    })
  }

  #refuse(error: unknown): void {
    this.client.confirm(() => this.#sendAttach(true))
    this.ended(error)
  }

  #sendAttach(isRefused: boolean): void {
    const { handle, isReceiver, name, offered, senderMode } = this.attach
    const writer = this.channel.frame(D.attach).text(name).uint(handle).flag(!isReceiver)
    this.describe(writer.int8(T.ubyte, senderMode), isRefused)
    writer.symbols(offered)
    this.wire.send()
  }

  #sendDetach(isClosed: boolean, refusal: Refusal | undefined): void {
    writeError(this.channel.frame(D.detach).uint(this.handle).flag(isClosed), refusal)
    this.wire.send()
  }
}
