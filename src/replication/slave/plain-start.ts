import { MqError } from '../../base/errors.ts'
import type { Connection } from '../../base/host.ts'
import { int32At } from '../../protocol/bytes/big-endian.ts'
import { BLANK_BYTES } from '../../protocol/message/record-draft.ts'
import type { LogCopier } from '../../store/copy/log-copier.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { encodeReport } from '../stream/ha-frame.ts'
import type { Refusal } from '../stream/handshake.ts'
import { readLog } from '../stream/record-mark.ts'

interface Parts {
  readonly store: MessageStore
  readonly copier: LogCopier
  readonly connection: Pick<Connection, 'write'>
  /** Start of the master's log, for an empty store. */
  readonly logStart: number
  /** `host:port` of this slave for clients. */
  readonly ownAddress: string
  readonly onBegun: () => void
  readonly onRefused: (refusal: Refusal) => void
}

/**
 * The slave's side of a connection to a RocketMQ master. That stream begins anywhere and has no
 * checksum, so the slave requests its last record again and compares it.
 */
export class PlainStart {
  readonly #parts: Parts
  /** What the master must send first; its start is `#from`. */
  #known: Buffer
  readonly #from: number
  /**
   * Bytes of the last record in `#known`, and of the head that marks the end of a file. What follows
   * until the end of the file is undefined.
   */
  #comparedBytes = 0
  #isBegun = false
  /** Whether the connection is about to close. What it has already received is ignored. */
  #isRefused = false

  constructor(parts: Parts) {
    this.#parts = parts
    const { store } = parts
    const { end, files } = store.log
    const lastAt = store.lastRecordAt
    const isEmpty = files.isEmpty
    if (isEmpty) {
      if (parts.logStart !== end) store.beginAt(parts.logStart)
      // a master sends only its last file to a slave that reports 0. The first byte of a log is
      // always 0, so the log from its second byte on is enough
      this.#from = Math.max(parts.logStart, 1)
      this.#known = Buffer.alloc(0)
      if (parts.logStart === 0) parts.copier.take(Buffer.alloc(1))
    } else {
      this.#from = lastAt < 0 ? end : Math.max(lastAt, 1)
      this.#known = readLog(store.log, this.#from, end - this.#from)
      this.#comparedBytes = Math.max(lastAt, 0) + sizeOfRecord(store, lastAt) + BLANK_BYTES - this.#from
    }
  }

  /** Reports where the stream begins. */
  begin(): void {
    this.#parts.connection.write(encodeReport(this.#from))
    if (this.#known.length === 0) this.#begun()
  }

  /** @throws MqError when the bytes do not continue the log */
  log(offset: number, bytes: Buffer): void {
    if (this.#isRefused) return
    const { copier } = this.#parts
    const expected =
      this.#known.length > 0 ? this.#parts.store.log.end - this.#known.length : copier.nextOffset
    if (offset !== expected)
      throw new MqError('badFrame', `the master sent log offset ${offset} instead of ${expected}`)
    const count = Math.min(this.#known.length, bytes.length)
    const compared = Math.min(count, Math.max(this.#comparedBytes, 0))
    if (!this.#known.subarray(0, compared).equals(bytes.subarray(0, compared))) {
      this.#diverged('its last message differs from that of the master')
      return
    }
    this.#known = this.#known.subarray(count)
    this.#comparedBytes -= count
    if (this.#known.length > 0) return
    if (!this.#isBegun) this.#begun()
    if (count < bytes.length) copier.take(bytes.subarray(count))
  }

  /**
   * A master with the last message of this slave sends it at once, before any heartbeat.
   * @throws MqError when this log lacks bytes, because a write has failed after their arrival
   */
  heartbeat(offset: number): void {
    if (this.#isRefused) return
    if (this.#known.length > 0) this.#diverged('it has messages that its master does not have')
    else this.#parts.copier.checkNext(offset)
  }

  control(kind: number): never {
    throw new MqError('badFrame', `the master sent an unknown frame ${-kind}`)
  }

  #begun(): void {
    this.#isBegun = true
    this.#parts.onBegun()
  }

  #diverged(what: string): void {
    this.#isRefused = true
    const reason = `${what}. Run: ternmq broker rebuild ${this.#parts.ownAddress}`
    this.#parts.onRefused({ reason, isDiverged: true, commonEnd: undefined })
  }
}

function sizeOfRecord(store: MessageStore, at: number): number {
  return at < 0 ? 0 : int32At(readLog(store.log, at, 4), 0)
}
