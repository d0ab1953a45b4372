import type { Connection, ConnectionEvents } from '../../base/host.ts'
import { markOfProbe, PROBE_BYTES } from '../../protocol/bytes/grpc-probe.ts'
import { WrappedConnection } from '../../transport/wrapped-connection.ts'

/**
 * A connection that reports the mark if it begins with a probe of `ternmq doctor`. The gateway cannot do that: members
 * of a Raft group pass all bytes on to their leader.
 */
export class ProbeWatch extends WrappedConnection {
  readonly #onMark: (mark: string) => void

  constructor(inner: Connection, onMark: (mark: string) => void) {
    super(inner)
    this.#onMark = onMark
  }

  get isVerified(): boolean {
    return this.inner.isVerified ?? false
  }

  override start(events: ConnectionEvents): void {
    const first = Buffer.alloc(PROBE_BYTES)
    let bytes = 0
    this.inner.start({
      data: (chunk) => {
        if (bytes < PROBE_BYTES) {
          bytes += chunk.copy(first, bytes)
          const mark = bytes === PROBE_BYTES ? markOfProbe(first) : undefined
          if (mark !== undefined) this.#onMark(mark)
        }
        events.data(chunk)
      },
      drained: () => events.drained(),
      closed: (error) => events.closed(error),
    })
  }
}
