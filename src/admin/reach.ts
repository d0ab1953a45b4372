import type { Endpoint, Host } from '../base/host.ts'

/** Time for a port to accept a connection. */
const REACH_MS = 3000

/** Returns the `reach` of `VerbContext`: it connects to a port, and closes the connection. */
export function reachWith({ net }: Pick<Host, 'net'>, signal: AbortSignal): (to: Endpoint) => Promise<void> {
  return async (to) => (await net.connect(to, REACH_MS, signal)).end()
}
