import type { Connection, ConnectionEvents } from '../../base/host.ts'
import { PROBE_ID_BYTES } from '../../protocol/model/port-checks.ts'
import { WrappedConnection } from '../../transport/wrapped-connection.ts'

const MARKS_MAX = 32

/** The marks of the latest `ternmq doctor` probes. They prove that an address leads to this port. */
export class ProbeMarks {
  readonly #marks: string[] = []

  /** The probe marks, joined by spaces, as shown in the broker's runtime information. */
  get text(): string {
    return this.#marks.join(' ')
  }

  add(mark: string): void {
    if (this.#marks.push(mark) > MARKS_MAX) this.#marks.shift()
  }
}

/**
 * Wraps a connection, and records the mark if it begins with a `ternmq doctor` probe. The gateway cannot do this,
 * because Raft followers proxy all bytes to their leader.
 */
export class ProbeDetectingConnection extends WrappedConnection implements ConnectionEvents {
  readonly #prefix: Buffer
  readonly #marks: ProbeMarks
  readonly #isAnswered: boolean
  #events: ConnectionEvents | undefined
  /** The first bytes in hex, while they can still be the start of a probe. */
  #firstBytesHex: string | undefined = ''

  /**
   * @param prefix the bytes of a probe before its mark
   * @param isAnswered whether a probe is a complete request. Otherwise it ends the connection, because `doctor` waits
   * for a response or the end.
   */
  constructor(inner: Connection, prefix: Buffer, marks: ProbeMarks, { isAnswered = false } = {}) {
    super(inner)
    this.#prefix = prefix
    this.#marks = marks
    this.#isAnswered = isAnswered
  }

  get isVerified(): boolean {
    return this.inner.isVerified ?? false
  }

  override start(events: ConnectionEvents): void {
    this.#events = events
    this.inner.start(this)
  }

  data(chunk: Buffer): void {
    const isProbe = this.#firstBytesHex !== undefined && this.#detectProbe(chunk)
    if (isProbe && !this.#isAnswered) this.inner.end()
    else this.#events?.data(chunk)
  }

  drained(): void {
    this.#events?.drained()
  }

  closed(error: Error | undefined): void {
    this.#events?.closed(error)
  }

  #detectProbe(chunk: Buffer): boolean {
    const prefix = this.#prefix.toString('hex')
    const digits = prefix.length + 2 * PROBE_ID_BYTES
    const first = this.#firstBytesHex + chunk.toString('hex', 0, digits / 2)
    const isProbe = first.startsWith(prefix.slice(0, first.length))
    this.#firstBytesHex = isProbe && first.length < digits ? first : undefined
    if (!isProbe || first.length < digits) return false
    this.#marks.add(first.slice(prefix.length, digits))
    return true
  }
}
