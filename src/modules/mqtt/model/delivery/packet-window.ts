import { DELIVERY_BYTES } from '../../../../base/heap-budget.ts'
import type { Delivery } from '../../../../broker/queues/model/receiver.ts'
import type { Session } from '../state/session.ts'
import type { CloseReason, SessionLink } from '../types/client.ts'
import type { DeliveryParts } from './delivery-parts.ts'

const ID_MAX = 65_535

/** The stages of a QoS 2 delivery. `received` and `completed` wait for the journal, the others for the client. */
type Qos2Stage = 'sent' | 'received' | 'released' | 'completed'

/** Tracks the packet ids of the messages that are in flight to a client. */
export abstract class PacketWindow<Parts extends DeliveryParts> {
  readonly session: Session
  readonly link: SessionLink
  protected readonly parts: Parts
  /** The deliveries in flight, by packet id. The value is undefined for a message that is in no queue. */
  #inFlightDeliveries: Map<number, Delivery | undefined> | undefined
  #stages: Map<number, Qos2Stage> | undefined
  /** The QoS 2 packet ids whose next stage waits until the same journal entry is stored. */
  #batch: { readonly entryNumber: number; readonly ids: number[] } | undefined
  /** Engine time of the first delivery or report after the last freed packet id; -1 until then. */
  #stalledSinceMs = -1
  #lastId = 0
  #lastPubrelOrder = 0

  constructor(parts: Parts, session: Session, link: SessionLink) {
    this.parts = parts
    this.session = session
    this.link = link
  }

  abstract get isOpen(): boolean
  abstract close(reason: CloseReason): void
  /** Called when a packet id has become free. */
  protected abstract proceed(): void

  get inFlight(): number {
    return this.#inFlightDeliveries?.size ?? 0
  }

  protected get qos2InFlight(): number {
    return this.#stages?.size ?? 0
  }

  /** How long the client has had messages in flight, and has acknowledged none. */
  stalledMs(nowMs: number): number {
    if (this.inFlight === 0) return 0
    if (this.#stalledSinceMs < 0) this.#stalledSinceMs = nowMs
    return Math.max(nowMs - this.#stalledSinceMs, 0)
  }

  acknowledged(packetId: number): void {
    const stage = this.#stages?.get(packetId)
    if (!this.isOpen || (stage && stage !== 'sent')) return
    this.#inFlightDeliveries?.get(packetId)?.ack()
    if (stage) this.#advanceWhenStored(packetId, 'completed')
    else this.#free(packetId)
  }

  received(packetId: number): void {
    const stage = this.#stages?.get(packetId)
    if (!this.isOpen || stage === 'received') return
    if (stage === 'sent') {
      this.#inFlightDeliveries?.get(packetId)?.ack()
      this.parts.table.setPacketId(this.session, -packetId, ++this.#lastPubrelOrder)
      this.#advanceWhenStored(packetId, 'received')
    } else this.link.sendRelease(packetId, stage === 'released')
  }

  /** Handles PUBCOMP. The id stays in use until this is stored, or a resent PUBREL could hit a new message. */
  completed(packetId: number): void {
    if (!this.isOpen || this.#stages?.get(packetId) !== 'released') return
    this.parts.table.setPacketId(this.session, -packetId, undefined)
    this.#advanceWhenStored(packetId, 'completed')
  }

  /** Chooses a packet id; -1 if in use. Persistent sessions derive it from the message id, to survive failover. */
  protected idFor(messageId: number): number {
    if (this.session.isStored) {
      const id = (messageId % ID_MAX) + 1
      return this.#inFlightDeliveries?.has(id) ? -1 : id
    }
    do this.#lastId = (this.#lastId % ID_MAX) + 1
    while (this.#inFlightDeliveries?.has(this.#lastId))
    return this.#lastId
  }

  protected markInFlight(packetId: number, qos: number, delivery: Delivery | undefined): void {
    this.#inFlightDeliveries ??= new Map()
    if (!this.#inFlightDeliveries.has(packetId)) this.parts.memory.count('deliveries', DELIVERY_BYTES)
    this.#inFlightDeliveries.set(packetId, delivery)
    if (this.#stalledSinceMs < 0) this.#stalledSinceMs = this.parts.engine.nowMs
    if (qos === 2) this.#stages = (this.#stages ?? new Map()).set(packetId, 'sent')
  }

  /** Resends the PUBRELs that earlier connections left unanswered. */
  protected restoreIds(): void {
    const released = [...(this.session.packetIds ?? [])].filter(([id]) => id < 0)
    for (const [id, order] of released.sort((one, other) => one[1] - other[1])) {
      this.#lastPubrelOrder = order
      this.markInFlight(-id, 2, undefined)
      this.#advanceWhenStored(-id, 'received')
    }
  }

  /** Returns the unacknowledged messages to their queues. */
  protected releaseAll(): void {
    for (const [packetId, delivery] of this.#inFlightDeliveries ?? []) {
      if (delivery) delivery.release(false)
      else if ((this.#stages?.get(packetId) ?? 'sent') === 'sent')
        this.parts.backlogs.countDrop(this.session, 'sessionEnded')
    }
    this.parts.memory.count('deliveries', -this.inFlight * DELIVERY_BYTES)
    this.#inFlightDeliveries = undefined
    this.#stages = undefined
  }

  #advanceWhenStored(packetId: number, stage: Qos2Stage): void {
    const { engine } = this.parts
    this.#stages?.set(packetId, stage)
    if (!this.session.isStored) this.#onStageStored(packetId)
    else if (this.#batch?.entryNumber === engine.entryNumber) this.#batch.ids.push(packetId)
    else {
      const ids = [packetId]
      this.#batch = { entryNumber: engine.entryNumber, ids }
      engine.whenStored((isStored) => {
        if (isStored) for (const id of ids) this.#onStageStored(id)
        else if (this.isOpen) this.close('unavailable')
      })
    }
  }

  #onStageStored(packetId: number): void {
    if (this.#stages?.get(packetId) === 'received') {
      this.#stages.set(packetId, 'released')
      this.link.sendRelease(packetId, true)
    } else if (this.#stages?.delete(packetId)) this.#free(packetId)
  }

  #free(packetId: number): void {
    if (!this.#inFlightDeliveries?.delete(packetId)) return
    this.#stalledSinceMs = -1
    this.parts.memory.count('deliveries', -DELIVERY_BYTES)
    this.proceed()
  }
}
