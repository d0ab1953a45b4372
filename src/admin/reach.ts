import type { Clock, Connection, Endpoint, Host } from '../base/host.ts'

/** How long a port may take to accept a connection, and to react to the first bytes sent. */
const REACH_MS = 3000

/** Returns a function that tests whether an address is reachable, for `VerbContext.reach`. */
export function reachWith(
  { clock, net }: Pick<Host, 'clock' | 'net'>,
  signal: AbortSignal,
): (to: Endpoint, greeting?: Buffer) => Promise<void> {
  return async (to, greeting) => {
    const connection = await net.connect(to, REACH_MS, signal)
    if (greeting) await awaitReplyOrClose(clock, connection, greeting)
    connection.destroy()
  }
}

function awaitReplyOrClose(clock: Clock, connection: Connection, greeting: Buffer): Promise<void> {
  return new Promise((resolve) => {
    const timer = clock.after(REACH_MS, resolve)
    const done = (): void => {
      timer.cancel()
      resolve()
    }
    connection.start({ data: done, drained: () => undefined, closed: done })
    connection.write(greeting)
  })
}
