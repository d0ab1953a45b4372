import { MqError } from '../../../../base/errors.ts'
import type { Timer } from '../../../../base/host.ts'
import { CLIENT_QUOTA_ONLY } from '../../../contract/send-window.ts'
import type { FieldReader } from '../codec/fields.ts'
import { PINGREQ, PUBACK, PUBCOMP, PUBLISH, PUBREC, RETAIN } from '../codec/packets.ts'
import type { Device } from './device.ts'
import { handlePacket } from './handlers.ts'

/** The delay before a packet is retried. `BLOCKED_RETRY_MS` caps quota waits, because a quota may be raised. */
const BUSY_RETRY_MS = 1
const BLOCKED_RETRY_MS = 500

/** Reading pauses above this size of waiting packets. A full disk raises the limit, so that acks are still read. */
const WAITING_BYTES_MAX = 256 * 1024
const BLOCKED_BYTES_MAX = 8 * 1024 * 1024

/** The estimated overhead of a waiting packet, for the memory budget. */
const ENTRY_BYTES = 160

const OVERTAKING_PACKET_TYPES: ReadonlySet<number> = new Set([PUBACK, PUBREC, PUBCOMP, PINGREQ])

interface WaitingPacket {
  readonly header: number
  readonly fields: Buffer
  next: WaitingPacket | undefined
}

/**
 * Handles a client's packets in order. While one waits for the store, a quota or disk space, later ones are copied and
 * queued. Acknowledgements and pings overtake them.
 */
export class PacketInput {
  readonly device: Device
  /** Set when the socket has closed. The waiting packets are still handled, unless the disk is full. */
  isLost = false
  #first: WaitingPacket | undefined
  #last: WaitingPacket | undefined
  #bytes = 0
  #isStoreBlocked = false
  /** Set while the first waiting packet waits for its retry. */
  #timer: Timer | undefined

  constructor(device: Device) {
    this.device = device
  }

  get isIdle(): boolean {
    return this.#first === undefined
  }

  /** Whether no more packets may be read. */
  get isFull(): boolean {
    if (this.isIdle) return false
    const bytesMax = this.#isStoreBlocked ? BLOCKED_BYTES_MAX : WAITING_BYTES_MAX
    return this.#bytes > bytesMax || this.device.parts.budget.memory.isScarce
  }

  /** Handles a packet, or queues it. @throws the errors of `handlePacket`, except temporary ones */
  accept(header: number, reader: FieldReader): void {
    const { at, buffer, end } = reader
    if ((this.isIdle || OVERTAKING_PACKET_TYPES.has(header >> 4)) && this.#attempt(header, reader)) return
    const entry = { header, fields: Buffer.from(buffer.subarray(at, end)), next: undefined }
    if (this.#last) this.#last.next = entry
    else this.device.parts.counters.waiting++
    this.#first ??= entry
    this.#last = entry
    this.#countBytes(ENTRY_BYTES + end - at)
  }

  /** Handles the first waiting packet. @returns false if there is none, or if it must still wait */
  runNext(): boolean {
    const first = this.#first
    if (!first || this.#timer) return false
    if (this.#attempt(first.header, this.device.parts.reader.set(first.fields))) this.#shift()
    return true
  }

  /** Drops the waiting packets. */
  end(): void {
    this.#timer?.cancel()
    for (; this.#first; this.#shift()) this.#countDiscarded(this.#first.header)
  }

  /** Tries to handle a packet. @returns false if it must be retried */
  #attempt(header: number, reader: FieldReader): boolean {
    const waitMs = header >> 4 === PUBLISH ? this.device.caller.quotaWaitMs('send', CLIENT_QUOTA_ONLY) : 0
    if (waitMs > 0) return this.#scheduleRetry(Math.min(waitMs, BLOCKED_RETRY_MS), false)
    try {
      handlePacket(this.device, header, reader)
    } catch (error) {
      const kind = error instanceof MqError && error.kind
      if (kind === 'busy') return this.#scheduleRetry(BUSY_RETRY_MS, false)
      if (kind !== 'notWritable') throw error
      const isQos0 = (header & ~RETAIN) === PUBLISH << 4
      if (!isQos0 && !this.isLost) return this.#scheduleRetry(BLOCKED_RETRY_MS, true)
      this.#countDiscarded(header)
    }
    return true
  }

  #scheduleRetry(ms: number, isBlocked: boolean): false {
    this.#isStoreBlocked = isBlocked
    this.#timer ??= this.device.parts.broker.host.clock.after(ms, () => {
      this.#timer = undefined
      this.device.peer.proceed()
    })
    return false
  }

  #shift(): void {
    const first = this.#first
    if (!first) return
    this.#countBytes(-ENTRY_BYTES - first.fields.length)
    this.#first = first.next
    if (first.next) return
    this.#last = undefined
    this.device.parts.counters.waiting--
  }

  #countDiscarded(header: number): void {
    if (header >> 4 === PUBLISH) this.device.parts.counters.discarded++
  }

  #countBytes(bytes: number): void {
    this.#bytes += bytes
    this.device.peer.countMemory(bytes)
  }
}
