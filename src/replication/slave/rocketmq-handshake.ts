import { MqError } from '../../base/errors.ts'
import type { Connection } from '../../base/host.ts'
import { int32At } from '../../protocol/bytes/big-endian.ts'
import { BLANK_BYTES } from '../../protocol/message/record-draft.ts'
import type { LogCopier } from '../../store/copy/log-copier.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { encodeReport } from '../stream/ha-frame.ts'
import type { Refusal } from '../stream/handshake.ts'
import { readLog } from '../stream/record-mark.ts'

interface RocketmqHandshakeParts {
  readonly store: MessageStore
  readonly copier: LogCopier
  readonly connection: Pick<Connection, 'write'>
  /** The offset at which the master's log starts. Used if this slave's store is empty. */
  readonly logStart: number
  /** `host:port` of this slave for clients. */
  readonly ownAddress: string
  readonly onBegun: () => void
  readonly onRefused: (refusal: Refusal) => void
}

/**
 * The slave's side of a connection to a RocketMQ master. That protocol starts at any offset and has no checksum, so the
 * slave requests its own last record again and compares it.
 */
export class RocketmqHandshake {
  readonly #parts: RocketmqHandshakeParts
  /** The local log bytes from `#from` on, which the master must send first. */
  #expectedBytes: Buffer
  readonly #from: number
  /**
   * How many bytes of `#expectedBytes` to compare: the last record and an end-of-file marker. The padding after that
   * marker is undefined.
   */
  #comparedBytes = 0
  #isBegun = false
  /** Whether this slave has refused the master. Bytes that still arrive are ignored. */
  #isRefused = false

  constructor(parts: RocketmqHandshakeParts) {
    this.#parts = parts
    const { store } = parts
    const { end, files } = store.log
    const lastAt = store.lastRecordAt
    const isEmpty = files.isEmpty
    if (isEmpty) {
      if (parts.logStart !== end) store.beginAt(parts.logStart)
      // Ask for offset 1, because a master sends only its last file to a slave that reports 0. Nothing is lost, because
      // a log's first byte is always 0.
      this.#from = Math.max(parts.logStart, 1)
      this.#expectedBytes = Buffer.alloc(0)
      if (parts.logStart === 0) parts.copier.append(Buffer.alloc(1))
    } else {
      this.#from = lastAt < 0 ? end : Math.max(lastAt, 1)
      this.#expectedBytes = readLog(store.log, this.#from, end - this.#from)
      this.#comparedBytes = Math.max(lastAt, 0) + sizeOfRecord(store, lastAt) + BLANK_BYTES - this.#from
    }
  }

  /** Reports the offset at which the stream must begin. */
  begin(): void {
    this.#parts.connection.write(encodeReport(this.#from))
    if (this.#expectedBytes.length === 0) this.#begun()
  }

  /** Handles log bytes from the master. @throws MqError when they do not continue the log */
  log(offset: number, bytes: Buffer): void {
    if (this.#isRefused) return
    const { copier } = this.#parts
    const expected =
      this.#expectedBytes.length > 0
        ? this.#parts.store.log.end - this.#expectedBytes.length
        : copier.nextOffset
    if (offset !== expected)
      throw new MqError('badFrame', `the master sent log offset ${offset} instead of ${expected}`)
    const count = Math.min(this.#expectedBytes.length, bytes.length)
    const compared = Math.min(count, Math.max(this.#comparedBytes, 0))
    if (!this.#expectedBytes.subarray(0, compared).equals(bytes.subarray(0, compared))) {
      this.#refuseAsDiverged('its last message differs from that of the master')
      return
    }
    this.#expectedBytes = this.#expectedBytes.subarray(count)
    this.#comparedBytes -= count
    if (this.#expectedBytes.length > 0) return
    if (!this.#isBegun) this.#begun()
    if (count < bytes.length) copier.append(bytes.subarray(count))
  }

  /**
   * Detects divergence: a master that has this slave's last message sends it before any heartbeat.
   * @throws MqError when this log lacks received bytes because a write has failed
   */
  heartbeat(offset: number): void {
    if (this.#isRefused) return
    if (this.#expectedBytes.length > 0)
      this.#refuseAsDiverged('it has messages that its master does not have')
    else this.#parts.copier.checkNext(offset)
  }

  control(kind: number): never {
    throw new MqError('badFrame', `the master sent an unknown frame ${-kind}`)
  }

  #begun(): void {
    this.#isBegun = true
    this.#parts.onBegun()
  }

  #refuseAsDiverged(what: string): void {
    this.#isRefused = true
    const reason = `${what}. Run: ternmq broker rebuild ${this.#parts.ownAddress}`
    this.#parts.onRefused({ reason, isDiverged: true, commonEnd: undefined })
  }
}

function sizeOfRecord(store: MessageStore, at: number): number {
  return at < 0 ? 0 : int32At(readLog(store.log, at, 4), 0)
}
