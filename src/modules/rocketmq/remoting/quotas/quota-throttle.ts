import { Caller } from '../../../../access/caller.ts'
import { senderOf } from '../../../../auth/request-sender.ts'
import { int32At } from '../../../../protocol/bytes/big-endian.ts'
import { HeaderScan } from '../../../../protocol/frame/header-scan.ts'
import { ResponseCode } from '../../../../protocol/frame/response-code.ts'
import { BATCH_ENTRY_BYTES_MIN } from '../../../../protocol/message/message-batch.ts'
import type { RemotingConnection, RequestSink } from '../../../../remoting/remoting-connection.ts'
import type { Throttle } from '../../../../remoting/request-dispatcher.ts'
import type { RequestGuardParts } from '../guard/request-guard.ts'
import { isBatch } from '../send/send-fields.ts'

/**
 * Pulls wait at most this long for their quota. After that they get an error, and official clients
 * then pause before they pull again.
 */
const HELD_MS_MAX = 10_000

/**
 * Enforces the broker's quotas before the handlers run. A send that exceeds its quota gets
 * SYSTEM_BUSY, RocketMQ's response for flow control. A pull waits until its quota allows it. Pulled
 * messages are charged when their number is known.
 */
export class QuotaThrottle implements Throttle {
  readonly #parts: RequestGuardParts
  readonly #sink: RequestSink
  readonly #scan = new HeaderScan()
  readonly #callers = new WeakMap<RemotingConnection, Caller>()
  /** True while a request is dispatched after waiting for its quota, so that it is not throttled again. */
  #isDispatchingHeld = false

  /** @param sink handles requests after they have waited */
  constructor(parts: RequestGuardParts, sink: RequestSink) {
    this.#parts = parts
    this.#sink = sink
  }

  delays(connection: RemotingConnection, header: HeaderScan, bodyAt: number, bodyEnd: number): boolean {
    const { access, declarationOf } = this.#parts
    const direction = declarationOf(header.code)?.quota
    if (!direction || this.#isDispatchingHeld || !access.quotas?.has(direction)) return false
    const caller = this.#callerOf(connection, header)
    if (direction === 'pull') return this.#holdsPull(caller, connection, header, bodyEnd)
    const isShort = header.find('b') >= 0
    const group = header.optionalText(isShort ? 'a' : 'producerGroup')
    const topic = header.optionalText(isShort ? 'b' : 'topic')
    const messages = isBatch(header) ? countBatchMessages(header.buffer, bodyAt, bodyEnd) : 1
    caller.admitSend({ group, topic }, messages, bodyEnd - bodyAt)
    return false
  }

  #callerOf(connection: RemotingConnection, header: HeaderScan): Caller {
    const { access } = this.#parts
    // The guard has already checked the signature, and quotas depend only on the user's name.
    const user = senderOf(access.authority, header, connection)
    const known = this.#callers.get(connection)
    if (known && known.user === user?.name) return known
    const caller = new Caller(access, { address: connection.address, ip: connection.remote.host }, user)
    this.#callers.set(connection, caller)
    return caller
  }

  #holdsPull(caller: Caller, connection: RemotingConnection, header: HeaderScan, bodyEnd: number): boolean {
    const uses = [{ group: header.optionalText('consumerGroup'), topic: header.optionalText('topic') }]
    if (caller.quotaWaitMs('pull', uses) === 0) return false
    const { at, end, opaque, serializeType } = header
    const frame = Buffer.from(header.buffer.subarray(at, bodyEnd))
    let untilMs: number | undefined
    const pauseMs = (waitMs: number, nowMs: number): number | undefined => {
      if (untilMs !== undefined && (connection.isClosed || nowMs + waitMs > untilMs)) return undefined
      untilMs ??= nowMs + HELD_MS_MAX
      return Math.min(waitMs, HELD_MS_MAX)
    }
    const ended = (error?: Error): void => {
      if (error) connection.respond(opaque, { code: ResponseCode.SYSTEM_BUSY, remark: error.message })
      else if (!connection.isClosed) this.#dispatch(connection, frame, end - at, serializeType)
      connection.countRetained(-frame.length)
      connection.onWaitEnd()
    }
    connection.onWaitStart()
    connection.countRetained(frame.length)
    caller.awaitQuota({ direction: 'pull', uses, pauseMs, ended })
    return true
  }

  #dispatch(connection: RemotingConnection, frame: Buffer, headerBytes: number, serializeType: number): void {
    this.#scan.read(frame, 0, headerBytes, serializeType)
    this.#isDispatchingHeld = true
    try {
      this.#sink.dispatch(connection, this.#scan, headerBytes, frame.length)
    } finally {
      this.#isDispatchingHeld = false
    }
  }
}

/** Counts the messages of a batch. Ignores errors, which the send handler reports. */
function countBatchMessages(body: Buffer, bodyAt: number, bodyEnd: number): number {
  let count = 0
  for (
    let at = bodyAt;
    at + BATCH_ENTRY_BYTES_MIN <= bodyEnd;
    at += Math.max(int32At(body, at), BATCH_ENTRY_BYTES_MIN)
  )
    count++
  return Math.max(count, 1)
}
