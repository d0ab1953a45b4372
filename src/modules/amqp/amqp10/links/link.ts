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
import type { FrameOutput } from './frame-output.ts'
import type { ReplyToken } from './receipts.ts'

/** Matches deprecated or malformed RabbitMQ addresses, which must not be mistaken for plain queue names. */
const OLD_ADDRESS = /^\/(queues|exchanges?|amq\/queue|topic)\//

/** Handles the attach and detach of a link. An ended link keeps its handle until the client detaches. */
export abstract class Link {
  readonly attach: Attach
  readonly handle: number
  protected readonly channel: Channel
  protected readonly client: JmsClient<ReplyToken>
  protected readonly wire: FrameOutput
  /** The broker's terminus, as sent in the `attach` reply. */
  protected terminus: Terminus | undefined
  protected phase: 'opening' | 'open' | 'ended' = 'opening'
  protected deliveryCount = 0
  protected linkCredit = 0
  #dynamicDestination: Destination | undefined

  constructor(channel: Channel, attach: Attach) {
    this.attach = attach
    this.handle = attach.handle
    this.channel = channel
    this.client = channel.container.client
    this.wire = channel.container.wire
    this.terminus = attach.terminus
  }

  /** Handles the link fields of a `flow` frame. -1 means null. */
  abstract flow(deliveryCount: number, credit: number, isDrain: boolean): void

  /** Called after the reply to `attach`, and when the window of the session opens. */
  abstract resume(): void

  /** Sets the link up before the `attach` reply. An error refuses the link. */
  protected abstract prepare(): Promise<void> | undefined

  /** Adds the fields of `attach` from `rcv-settle-mode` to `max-message-size`. */
  protected abstract describe(writer: Writer, isRefused: boolean): void

  /** Frees the link's resources. @param isClosed whether the client closes the link, rather than only detaching */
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

  /** Ends the link without sending a frame. */
  end(isClosed = false): void {
    if (this.phase === 'ended') return
    this.phase = 'ended'
    this.release(isClosed)
    if (this.#dynamicDestination && !this.client.isEnded)
      this.client.destinations.delete(this.#dynamicDestination, true)
  }

  /** Closes the link from the broker's side, and sends the error. */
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

  /** Applies the link credit that a receiving client has granted. */
  protected applyCredit(deliveryCount: number, credit: number): void {
    const underWay = (this.deliveryCount - Math.max(deliveryCount, 0)) >>> 0
    if (credit >= 0) this.linkCredit = Math.max(credit - underWay, 0)
  }

  /** Discards the remaining link credit, and tells the client that the drain is complete. */
  protected drain(): void {
    this.deliveryCount = (this.deliveryCount + this.linkCredit) | 0
    this.linkCredit = 0
    this.sendFlow(true)
  }

  /** Refuses an outdated RabbitMQ address, which would otherwise be taken as a queue name. */
  checkedAddress(address: Address): Address {
    const { isRabbitAddress, kind, name } = address
    if (name.startsWith('/queue/')) this.channel.container.logIgnored('address prefix /queue/')
    if (isRabbitAddress || kind !== 'queue' || !OLD_ADDRESS.test(name) || this.client.host.queues.find(name))
      return address
    throw new Refusal(
      'unsupported',
      `use /queues/QUEUE or /exchanges/EXCHANGE/KEY instead of the address ${name}`,
    )
  }

  /** Whether `user-id` must match the login: always for a RabbitMQ address, else only if the broker has users. */
  protected checksUserId(isRabbitAddress: boolean): boolean {
    return isRabbitAddress || !this.client.parts.accounts.hasOnlyGuest
  }

  /** Returns a terminus's address, and creates a temporary destination if it is dynamic. Undefined if it has none. */
  protected resolve(terminus: Terminus): Address | undefined {
    const { address, capabilities, isDynamic } = terminus
    const kindCode = KIND_CAPABILITIES.findIndex((each) => capabilities.includes(each))
    if (!isDynamic) return address ? this.checkedAddress(destinationOf(address, kindCode)) : undefined
    const isTopic = capabilities.some((each) => each.endsWith('topic'))
    const isRabbitAddress = capabilities.includes(VOLATILE_QUEUE)
    const destination = this.client.destinations.createTemporary(isTopic ? 'tempTopic' : 'tempQueue')
    this.#dynamicDestination = destination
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
