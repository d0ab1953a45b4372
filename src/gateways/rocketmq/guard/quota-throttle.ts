import type { Clock } from '../../../base/host.ts'
import { type QuotaSubject, type Quotas, quotaExceeded } from '../../../broker/quotas/quotas.ts'
import { int32At } from '../../../protocol/bytes/big-endian.ts'
import { HeaderScan } from '../../../protocol/frame/header-scan.ts'
import { RequestCode } from '../../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../../protocol/frame/response-code.ts'
import { ACCESS_KEY } from '../../../protocol/frame/signature.ts'
import { BATCH_ENTRY_BYTES_MIN } from '../../../protocol/message/message-batch.ts'
import type { RemotingConnection, RequestSink } from '../../../remoting/remoting-connection.ts'
import type { Throttle } from '../../../remoting/request-dispatcher.ts'
import { isBatch } from '../send/send-fields.ts'

/**
 * Pulls wait at most this long for their quota. After that they get an error, and official clients
 * then pause before they pull again.
 */
const HELD_MS_MAX = 10_000

const sends: ReadonlySet<number> = new Set([
  ...[RequestCode.SEND_MESSAGE, RequestCode.SEND_MESSAGE_V2, RequestCode.SEND_BATCH_MESSAGE],
  ...[RequestCode.SEND_REPLY_MESSAGE, RequestCode.SEND_REPLY_MESSAGE_V2],
])

const pulls: ReadonlySet<number> = new Set([
  ...[RequestCode.PULL_MESSAGE, RequestCode.LITE_PULL_MESSAGE, RequestCode.POP_MESSAGE],
])

/**
 * Enforces the broker's quotas before the handlers run. A send that exceeds its quota gets
 * SYSTEM_BUSY, RocketMQ's response for flow control. A pull waits until its quota allows it. Pulled
 * messages are charged when their number is known.
 */
export class QuotaThrottle implements Throttle {
  readonly #quotas: Quotas
  readonly #clock: Clock
  readonly #sink: RequestSink
  /** Whether access keys are verified. If not, clients are identified by their address. */
  readonly #isSigned: () => boolean
  readonly #scan = new HeaderScan()
  /** True while a request that has waited is dispatched. */
  #isDispatchingHeld = false

  /** @param parts `sink` handles requests after they have waited */
  constructor(parts: { quotas: Quotas; clock: Clock; sink: RequestSink; isSigned: () => boolean }) {
    this.#quotas = parts.quotas
    this.#clock = parts.clock
    this.#sink = parts.sink
    this.#isSigned = parts.isSigned
  }

  holds(connection: RemotingConnection, header: HeaderScan, bodyAt: number, bodyEnd: number): boolean {
    const { code } = header
    if (sends.has(code)) {
      if (this.#quotas.has('send')) this.#admitSend(connection, header, bodyAt, bodyEnd)
      return false
    }
    if (this.#isDispatchingHeld || !pulls.has(code) || !this.#quotas.has('pull')) return false
    const subject = { group: header.optionalText('consumerGroup'), topic: header.optionalText('topic') }
    const nowMs = this.#clock.monoMs()
    const waitMs = this.#quotas.waitMs('pull', subject, nowMs)
    if (waitMs === 0) return false
    this.#hold(new HeldRequest(connection, header, bodyEnd, nowMs), subject, waitMs)
    return true
  }

  /** @throws MqError busy */
  #admitSend(connection: RemotingConnection, header: HeaderScan, bodyAt: number, bodyEnd: number): void {
    const isShort = header.find('b') >= 0
    const subject = {
      client: (this.#isSigned() && header.optionalText(ACCESS_KEY)) || connection.remote.host,
      group: header.optionalText(isShort ? 'a' : 'producerGroup'),
      topic: header.optionalText(isShort ? 'b' : 'topic'),
    }
    const messages = isBatch(header) ? entriesOf(header.buffer, bodyAt, bodyEnd) : 1
    this.#quotas.admitSend(subject, { messages, bytes: bodyEnd - bodyAt, nowMs: this.#clock.monoMs() })
  }

  #hold(request: HeldRequest, subject: QuotaSubject, waitMs: number): void {
    request.connection.began()
    request.connection.countKept(request.frame.length)
    this.#clock.after(Math.min(waitMs, HELD_MS_MAX), () => {
      this.#resume(request, subject)
      request.connection.countKept(-request.frame.length)
      request.connection.ended()
    })
  }

  #resume(request: HeldRequest, subject: QuotaSubject): void {
    const { connection, frame, headerBytes, heldSinceMs } = request
    if (connection.isClosed) return
    const nowMs = this.#clock.monoMs()
    const waitMs = this.#quotas.waitMs('pull', subject, nowMs)
    this.#scan.read(frame, 0, headerBytes, request.serializeType)
    if (waitMs === 0) {
      this.#isDispatchingHeld = true
      try {
        this.#sink.dispatch(connection, this.#scan, headerBytes, frame.length)
      } finally {
        this.#isDispatchingHeld = false
      }
    } else if (nowMs + waitMs - heldSinceMs <= HELD_MS_MAX) this.#hold(request, subject, waitMs)
    else {
      const remark = quotaExceeded(subject)
      connection.respond(this.#scan.opaque, { code: ResponseCode.SYSTEM_BUSY, remark })
    }
  }
}

/** A waiting request with a copy of its frame. */
class HeldRequest {
  readonly connection: RemotingConnection
  readonly frame: Buffer
  readonly headerBytes: number
  readonly serializeType: number
  readonly heldSinceMs: number

  constructor(connection: RemotingConnection, header: HeaderScan, bodyEnd: number, nowMs: number) {
    this.connection = connection
    this.frame = Buffer.from(header.buffer.subarray(header.at, bodyEnd))
    this.headerBytes = header.end - header.at
    this.serializeType = header.serializeType
    this.heldSinceMs = nowMs
  }
}

/** Counts the messages of a batch. An invalid batch is reported by its handler. */
function entriesOf(body: Buffer, bodyAt: number, bodyEnd: number): number {
  let count = 0
  for (
    let at = bodyAt;
    at + BATCH_ENTRY_BYTES_MIN <= bodyEnd;
    at += Math.max(int32At(body, at), BATCH_ENTRY_BYTES_MIN)
  )
    count++
  return Math.max(count, 1)
}
