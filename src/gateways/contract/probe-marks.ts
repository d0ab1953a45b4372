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
export class ProbeWatch extends WrappedConnection {
  readonly #prefix: Buffer
  readonly #marks: ProbeMarks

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
    const prefix = this.#prefix
    let first: Buffer | undefined = Buffer.alloc(prefix.length + MARK_BYTES)
    let bytes = 0
    this.inner.start({
      data: (chunk) => {
        if (first) bytes += chunk.copy(first, bytes)
        if (bytes === first?.length) {
          if (prefix.compare(first, 0, prefix.length) === 0)
            this.#marks.add(first.toString('hex', prefix.length))
          first = undefined
        }
        events.data(chunk)
      },
      drained: () => events.drained(),
      closed: (error) => events.closed(error),
    })
  }
}
