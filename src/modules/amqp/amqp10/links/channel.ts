import { forEachInSteps, type Steps } from '../../../../base/steps.ts'
import type { ContentMemory } from '../../connections/content-memory.ts'
import type { HeldMessages } from '../../jms/client/held-messages.ts'
import type { JmsClient } from '../../jms/client/jms-client.ts'
import type { Transaction } from '../../jms/client/transaction.ts'
import type { Verdict } from '../../jms/model/requests.ts'
import { D } from '../codec/descriptors.ts'
import type { FrameWriter } from '../codec/frames.ts'
import type { Reader } from '../codec/reader.ts'
import type { Note } from './attach.ts'
import type { Token } from './receipts.ts'
import type { Wire } from './wire.ts'

/** The socket and the memory budget limit the input. Each `flow` renews this window. */
export const WINDOW = 0x3fff_ffff

/** No transfer frame has more before its payload. */
const TRANSFER_BYTES = 48

/** What the sessions of a connection share. */
export interface Container {
  readonly client: JmsClient<Token>
  readonly wire: Wire
  readonly memory: ContentMemory
  readonly transactions: Map<number, Transaction>
  lastTransactionId: number
  readonly note: Note
  /** See `JmsConnection.hold`. */
  hold(work: Promise<unknown>): void
}

interface Outlet {
  readonly handle: number
  readonly isPresettled: boolean
}

interface Settler extends Outlet {
  /** @param stated undefined for a delivery that is settled without an outcome */
  verdictOf(stated: Verdict | undefined): Verdict
}

/** A message of several frames, or one that waits for the window. */
interface Parcel {
  readonly outlet: Outlet
  readonly id: number
  readonly bytes: Buffer
  at: number
}

/** The counters and the output of a session (§2.5.6). The broker uses the client's channel numbers and handles. */
export class Channel {
  readonly container: Container
  readonly number: number
  /** By delivery id, as a signed integer. */
  readonly unsettled = new Map<
    number,
    { readonly held: HeldMessages; readonly tag: number; readonly link: Settler }
  >()
  nextIncomingId: number
  nextDeliveryId = 0
  #nextOutgoingId = 0
  #window: number
  #parcels: Parcel[] = []
  /** The newest delivery that was unsettled at the end of its link. */
  #forgottenId: number | undefined
  #forgettingCount = 0

  constructor(container: Container, number: number, begin: Reader) {
    this.container = container
    this.number = number
    this.nextIncomingId = begin.skip().integer(0) | 0
    this.#window = Math.min(begin.integer(0), WINDOW)
  }

  /** The frames that the client takes now. */
  get window(): number {
    return this.#window
  }

  get hasParcels(): boolean {
    return this.#parcels.length > 0
  }

  frame(performative: number): FrameWriter {
    return this.container.wire.frame(this.number, performative)
  }

  /** Begins a `flow` with the fields of the session. */
  flow(): FrameWriter {
    return this.frame(D.flow).uint(this.nextIncomingId).uint(WINDOW).uint(this.#nextOutgoingId).uint(WINDOW)
  }

  /** Reads the fields of the session from a `flow`. */
  readFlow(fields: Reader): void {
    const underWay = (this.#nextOutgoingId - fields.integer(0)) >>> 0
    this.#window = Math.min(Math.max(fields.integer(0) - underWay, 0), WINDOW)
    fields.skip(2)
    this.#sendParcels()
  }

  /** Add the beginning of the message, and call `transfer`. */
  beginTransfer(outlet: Outlet): FrameWriter {
    return this.#transferFrame(outlet, this.nextDeliveryId).end()
  }

  /** @param payloadAt where the message begins in the writer. The reader has its rest */
  transfer(outlet: Outlet, writer: FrameWriter, payloadAt: number, { at, buffer, end }: Reader): void {
    const { client, wire } = this.container
    const id = this.nextDeliveryId
    this.nextDeliveryId = (id + 1) | 0
    if (this.#window > 0 && writer.at + end - at <= wire.frameBytesMax) {
      wire.sendEnded(end - at)
      this.#endFrame(buffer, at, end)
    } else {
      const bytes = Buffer.concat([writer.bytes.subarray(payloadAt), buffer.subarray(at, end)])
      client.peer.countMemory(bytes.length)
      this.#parcels.push({ outlet, id, bytes, at: 0 })
      this.#sendParcels()
    }
  }

  /** Drops what a link has not sent, and its deliveries. */
  forget(outlet: Outlet): void {
    for (const parcel of this.#parcels)
      if (parcel.outlet === outlet) this.container.client.peer.countMemory(-parcel.bytes.length)
    this.#parcels = this.#parcels.filter((parcel) => parcel.outlet !== outlet)
    void this.container.client.parts.broker.queues.inSlices(this.#forgetting(outlet))
  }

  *#forgetting(outlet: Outlet): Steps {
    this.#forgettingCount++
    yield* forEachInSteps([...this.unsettled.keys()], (id) => {
      if (this.unsettled.get(id)?.link !== outlet) return
      this.unsettled.delete(id)
      if (!this.#isForgotten(id)) this.#forgottenId = id
    })
    this.#forgettingCount--
  }

  /** Otherwise an id that is not in `unsettled` is only settled twice, which is allowed. */
  mayBeForgotten(id: number): boolean {
    return this.#forgettingCount > 0 || this.#isForgotten(id)
  }

  #isForgotten(id: number): boolean {
    return this.#forgottenId !== undefined && ((this.#forgottenId - id) | 0) >= 0
  }

  #sendParcels(): void {
    const { client, wire } = this.container
    for (let parcel = this.#parcels[0]; parcel && this.#window > 0; parcel = this.#parcels[0]) {
      const { at, bytes, id, outlet } = parcel
      parcel.at = Math.min(at + wire.frameBytesMax - TRANSFER_BYTES, bytes.length)
      this.#transferFrame(outlet, id).flag(parcel.at < bytes.length)
      wire.send(parcel.at - at)
      this.#endFrame(bytes, at, parcel.at)
      if (parcel.at < bytes.length) continue
      this.#parcels.shift()
      client.peer.countMemory(-bytes.length)
    }
  }

  #transferFrame({ handle, isPresettled }: Outlet, id: number): FrameWriter {
    return this.frame(D.transfer).uint(handle).uint(id).tag(id).uint(0).flag(isPresettled)
  }

  #endFrame(source: Buffer, from: number, end: number): void {
    this.container.wire.append(source, from, end)
    this.#nextOutgoingId = (this.#nextOutgoingId + 1) | 0
    this.#window--
  }
}
