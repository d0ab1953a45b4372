import { forEachInSteps, type Steps } from '../../../../base/steps.ts'
import type { ContentMemory } from '../../connections/content-memory.ts'
import type { JmsClient } from '../../jms/client/jms-client.ts'
import type { Transaction } from '../../jms/client/transaction.ts'
import type { UnackedMessages } from '../../jms/client/unacked-messages.ts'
import type { Verdict } from '../../jms/model/requests.ts'
import { D } from '../codec/descriptors.ts'
import type { FrameWriter } from '../codec/frames.ts'
import type { Reader } from '../codec/reader.ts'
import type { IgnoredRequestLogger } from './attach.ts'
import type { FrameOutput } from './frame-output.ts'
import type { ReplyToken } from './receipts.ts'

/** The session's incoming window. It is huge, because the socket and memory budget already limit the input. */
export const SESSION_WINDOW = 0x3fff_ffff

/** An upper bound for the bytes of a transfer frame before its payload. */
const TRANSFER_BYTES = 48

/** What the sessions of a connection share. */
export interface ConnectionState {
  readonly client: JmsClient<ReplyToken>
  readonly wire: FrameOutput
  readonly memory: ContentMemory
  readonly transactions: Map<number, Transaction>
  lastTransactionId: number
  readonly logIgnored: IgnoredRequestLogger
  /** Handles no further frame until the work has finished. */
  hold(work: Promise<unknown>): void
}

interface OutgoingLink {
  readonly handle: number
  readonly isPresettled: boolean
}

interface SettlingLink extends OutgoingLink {
  /** Returns the outcome to apply. @param stated undefined if the client settled without an outcome */
  verdictOf(stated: Verdict | undefined): Verdict
}

/** An outgoing message that needs several frames, or waits for the session window. */
interface PendingTransfer {
  readonly outlet: OutgoingLink
  readonly id: number
  readonly bytes: Buffer
  at: number
}

/** The flow counters and output of a session (§2.5.6). The broker reuses the client's channel numbers and handles. */
export class Channel {
  readonly container: ConnectionState
  readonly number: number
  /** The unsettled outgoing deliveries, by delivery id as a signed 32-bit integer. */
  readonly unsettled = new Map<
    number,
    { readonly held: UnackedMessages; readonly tag: number; readonly link: SettlingLink }
  >()
  nextIncomingId: number
  nextDeliveryId = 0
  #nextOutgoingId = 0
  #window: number
  #pendingTransfers: PendingTransfer[] = []
  /** The id of the newest delivery that was dropped unsettled because its link ended. */
  #lastDroppedId: number | undefined
  #runningCleanups = 0

  constructor(container: ConnectionState, number: number, begin: Reader) {
    this.container = container
    this.number = number
    this.nextIncomingId = begin.skip().integer(0) | 0
    this.#window = Math.min(begin.integer(0), SESSION_WINDOW)
  }

  /** How many more transfer frames the client accepts now. */
  get window(): number {
    return this.#window
  }

  get hasPendingTransfers(): boolean {
    return this.#pendingTransfers.length > 0
  }

  frame(performative: number): FrameWriter {
    return this.container.wire.frame(this.number, performative)
  }

  /** Begins a `flow` frame, and writes its session fields. */
  flow(): FrameWriter {
    return this.frame(D.flow)
      .uint(this.nextIncomingId)
      .uint(SESSION_WINDOW)
      .uint(this.#nextOutgoingId)
      .uint(SESSION_WINDOW)
  }

  /** Reads the session fields of a `flow` frame, and sends what the new window allows. */
  readFlow(fields: Reader): void {
    const underWay = (this.#nextOutgoingId - fields.integer(0)) >>> 0
    this.#window = Math.min(Math.max(fields.integer(0) - underWay, 0), SESSION_WINDOW)
    fields.skip(2)
    this.#sendPendingTransfers()
  }

  /** Begins a transfer frame. The caller adds the start of the message, and calls `transfer`. */
  beginTransfer(outlet: OutgoingLink): FrameWriter {
    return this.#transferFrame(outlet, this.nextDeliveryId).end()
  }

  /** Sends or queues a message: its start is in `writer` from `payloadAt` on, and its rest is in the reader. */
  transfer(outlet: OutgoingLink, writer: FrameWriter, payloadAt: number, { at, buffer, end }: Reader): void {
    const { client, wire } = this.container
    const id = this.nextDeliveryId
    this.nextDeliveryId = (id + 1) | 0
    if (this.#window > 0 && writer.at + end - at <= wire.frameBytesMax) {
      wire.sendEnded(end - at)
      this.#endFrame(buffer, at, end)
    } else {
      const bytes = Buffer.concat([writer.bytes.subarray(payloadAt), buffer.subarray(at, end)])
      client.peer.countMemory(bytes.length)
      this.#pendingTransfers.push({ outlet, id, bytes, at: 0 })
      this.#sendPendingTransfers()
    }
  }

  /** Drops a link's unsent messages and unsettled deliveries. */
  forget(outlet: OutgoingLink): void {
    for (const parcel of this.#pendingTransfers)
      if (parcel.outlet === outlet) this.container.client.peer.countMemory(-parcel.bytes.length)
    this.#pendingTransfers = this.#pendingTransfers.filter((parcel) => parcel.outlet !== outlet)
    void this.container.client.parts.broker.queues.runInSlices(this.#droppingUnsettled(outlet))
  }

  *#droppingUnsettled(outlet: OutgoingLink): Steps {
    this.#runningCleanups++
    yield* forEachInSteps([...this.unsettled.keys()], (id) => {
      if (this.unsettled.get(id)?.link !== outlet) return
      this.unsettled.delete(id)
      if (!this.#isUpToLastDropped(id)) this.#lastDroppedId = id
    })
    this.#runningCleanups--
  }

  /** Whether an unknown delivery id may belong to an ended link, rather than to a delivery that is settled twice. */
  mayBeDropped(id: number): boolean {
    return this.#runningCleanups > 0 || this.#isUpToLastDropped(id)
  }

  #isUpToLastDropped(id: number): boolean {
    return this.#lastDroppedId !== undefined && ((this.#lastDroppedId - id) | 0) >= 0
  }

  #sendPendingTransfers(): void {
    const { client, wire } = this.container
    for (
      let parcel = this.#pendingTransfers[0];
      parcel && this.#window > 0;
      parcel = this.#pendingTransfers[0]
    ) {
      const { at, bytes, id, outlet } = parcel
      parcel.at = Math.min(at + wire.frameBytesMax - TRANSFER_BYTES, bytes.length)
      this.#transferFrame(outlet, id).flag(parcel.at < bytes.length)
      wire.send(parcel.at - at)
      this.#endFrame(bytes, at, parcel.at)
      if (parcel.at < bytes.length) continue
      this.#pendingTransfers.shift()
      client.peer.countMemory(-bytes.length)
    }
  }

  #transferFrame({ handle, isPresettled }: OutgoingLink, id: number): FrameWriter {
    return this.frame(D.transfer).uint(handle).uint(id).tag(id).uint(0).flag(isPresettled)
  }

  #endFrame(source: Buffer, from: number, end: number): void {
    this.container.wire.append(source, from, end)
    this.#nextOutgoingId = (this.#nextOutgoingId + 1) | 0
    this.#window--
  }
}
