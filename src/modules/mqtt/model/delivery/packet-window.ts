import { DELIVERY_BYTES } from '../../../../base/heap-budget.ts'
import type { Delivery } from '../../../../broker/queues/model/receiver.ts'
import type { Session } from '../state/session.ts'
import type { CloseReason, SessionLink } from '../types/client.ts'
import type { DeliveryParts } from './delivery-parts.ts'

const ID_MAX = 65_535

/** The steps of QoS 2. `received` and `completed` wait for the journal, the others for the client. */
type Stage = 'sent' | 'received' | 'released' | 'completed'

/** The packet ids of the messages that are on their way to a client. */
export abstract class PacketWindow<Parts extends DeliveryParts> {
  readonly session: Session
  readonly link: SessionLink
  protected readonly parts: Parts
  /** The value is undefined if no queue has the message. */
  #flights: Map<number, Delivery | undefined> | undefined
  #stages: Map<number, Stage> | undefined
  /** The ids that wait for one entry of the journal. */
  #batch: { readonly entryNumber: number; readonly ids: number[] } | undefined
  #lastId = 0
  #lastOrder = 0

  constructor(parts: Parts, session: Session, link: SessionLink) {
    this.parts = parts
    this.session = session
    this.link = link
  }

  abstract get isOpen(): boolean
  abstract close(reason: CloseReason): void
  /** Called when an id has become free. */
  protected abstract proceed(): void

  get inFlight(): number {
    return this.#flights?.size ?? 0
  }

  protected get qos2InFlight(): number {
    return this.#stages?.size ?? 0
  }

  acknowledged(packetId: number): void {
    const stage = this.#stages?.get(packetId)
    if (!this.isOpen || (stage && stage !== 'sent')) return
    this.#flights?.get(packetId)?.ack()
    if (stage) this.#store(packetId, 'completed')
    else this.#free(packetId)
  }

  received(packetId: number): void {
    const stage = this.#stages?.get(packetId)
    if (!this.isOpen || stage === 'received') return
    if (stage === 'sent') {
      this.#flights?.get(packetId)?.ack()
      this.parts.table.setPacketId(this.session, -packetId, ++this.#lastOrder)
      this.#store(packetId, 'received')
    } else this.link.sendRelease(packetId, stage === 'released')
  }

  /** The id stays in use until this is stored. After a crash, its PUBREL would otherwise release the next message. */
  completed(packetId: number): void {
    if (!this.isOpen || this.#stages?.get(packetId) !== 'released') return
    this.parts.table.setPacketId(this.session, -packetId, undefined)
    this.#store(packetId, 'completed')
  }

  /** @returns -1 while the id of a stored session's message is in use. That id is the same at each broker */
  protected idFor(messageId: number): number {
    if (this.session.isStored) {
      const id = (messageId % ID_MAX) + 1
      return this.#flights?.has(id) ? -1 : id
    }
    do this.#lastId = (this.#lastId % ID_MAX) + 1
    while (this.#flights?.has(this.#lastId))
    return this.#lastId
  }

  protected occupy(packetId: number, qos: number, delivery: Delivery | undefined): void {
    this.#flights ??= new Map()
    if (!this.#flights.has(packetId)) this.parts.memory.count('deliveries', DELIVERY_BYTES)
    this.#flights.set(packetId, delivery)
    if (qos === 2) this.#stages = (this.#stages ?? new Map()).set(packetId, 'sent')
  }

  /** Repeats the PUBRELs of earlier connections. */
  protected restoreIds(): void {
    const released = [...(this.session.packetIds ?? [])].filter(([id]) => id < 0)
    for (const [id, order] of released.sort((one, other) => one[1] - other[1])) {
      this.#lastOrder = order
      this.occupy(-id, 2, undefined)
      this.#store(-id, 'received')
    }
  }

  /** Returns the unanswered messages to their queues. */
  protected releaseAll(): void {
    for (const [packetId, delivery] of this.#flights ?? []) {
      if (delivery) delivery.release(false)
      else if ((this.#stages?.get(packetId) ?? 'sent') === 'sent')
        this.parts.backlogs.drop(this.session, 'sessionEnded')
    }
    this.parts.memory.count('deliveries', -this.inFlight * DELIVERY_BYTES)
    this.#flights = undefined
    this.#stages = undefined
  }

  #store(packetId: number, stage: Stage): void {
    const { engine } = this.parts
    this.#stages?.set(packetId, stage)
    if (!this.session.isStored) this.#stored(packetId)
    else if (this.#batch?.entryNumber === engine.entryNumber) this.#batch.ids.push(packetId)
    else {
      const ids = [packetId]
      this.#batch = { entryNumber: engine.entryNumber, ids }
      engine.whenStored((isStored) => {
        if (isStored) for (const id of ids) this.#stored(id)
        else if (this.isOpen) this.close('unavailable')
      })
    }
  }

  #stored(packetId: number): void {
    if (this.#stages?.get(packetId) === 'received') {
      this.#stages.set(packetId, 'released')
      this.link.sendRelease(packetId, true)
    } else if (this.#stages?.delete(packetId)) this.#free(packetId)
  }

  #free(packetId: number): void {
    if (!this.#flights?.delete(packetId)) return
    this.parts.memory.count('deliveries', -DELIVERY_BYTES)
    this.proceed()
  }
}
