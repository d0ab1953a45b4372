import type { Connection, ConnectionEvents } from '../../base/host.ts'
import { MARK_BYTES } from '../../protocol/model/port-checks.ts'
import { WrappedConnection } from '../../transport/wrapped-connection.ts'

const MARKS_MAX = 32

/** The marks of the last probes at a port. They show `ternmq doctor` that an address leads here. */
export class ProbeMarks {
  readonly #marks: string[] = []

  /** For `PortChecks.marksKey`. */
  get text(): string {
    return this.#marks.join(' ')
  }

  add(mark: string): void {
    if (this.#marks.push(mark) > MARKS_MAX) this.#marks.shift()
  }
}

/**
 * A connection that notes the mark if it begins with a probe. A gateway cannot do that if members of a Raft group pass
 * all bytes on to their leader.
 */
export class ProbeWatch extends WrappedConnection implements ConnectionEvents {
  readonly #prefix: Buffer
  readonly #marks: ProbeMarks
  #events: ConnectionEvents | undefined
  /** The first bytes, as long as they can be the start of a probe. */
  #first: string | undefined = ''

  /** @param prefix the bytes of a probe before its mark */
  constructor(inner: Connection, prefix: Buffer, marks: ProbeMarks) {
    super(inner)
    this.#prefix = prefix
    this.#marks = marks
  }

  get isVerified(): boolean {
    return this.inner.isVerified ?? false
  }

  override start(events: ConnectionEvents): void {
    this.#events = events
    this.inner.start(this)
  }

  data(chunk: Buffer): void {
    if (this.#first !== undefined) this.#watch(chunk)
    this.#events?.data(chunk)
  }

  drained(): void {
    this.#events?.drained()
  }

  closed(error: Error | undefined): void {
    this.#events?.closed(error)
  }

  #watch(chunk: Buffer): void {
    const prefix = this.#prefix.toString('hex')
    const digits = prefix.length + 2 * MARK_BYTES
    const first = this.#first + chunk.toString('hex', 0, digits / 2)
    const isProbe = first.startsWith(prefix.slice(0, first.length))
    this.#first = isProbe && first.length < digits ? first : undefined
    if (isProbe && first.length >= digits) this.#marks.add(first.slice(prefix.length, digits))
  }
}
