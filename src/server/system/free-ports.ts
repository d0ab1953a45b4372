import { MqError } from '../../base/errors.ts'
import type { Host } from '../../base/host.ts'

/** A port range that operating systems use neither for outgoing connections nor for listeners on port 0. */
const CANDIDATE_PORTS = { from: 16_384, count: 16_000 }

/** The search for a free port gives up after this many ports in use. */
const TAKEN_PORTS_MAX = 50

/** Returns a random port outside the ephemeral range. The port may be in use. */
export function randomPort({ random }: Pick<Host, 'random'>): number {
  return CANDIDATE_PORTS.from + (random.u32() % CANDIDATE_PORTS.count)
}

/**
 * Finds a free port for a server whose port others must know before it starts.
 * @param planned ports for other servers that do not listen yet
 * @throws MqError portTaken when there is none; the error of the network
 */
export async function freePort(
  host: Pick<Host, 'net' | 'random'>,
  address: string,
  planned: ReadonlySet<number>,
): Promise<number> {
  for (let taken = 0; ; ) {
    const port = randomPort(host)
    if (planned.has(port)) continue
    try {
      const probe = await host.net.listen({ host: address, port }, (connection) => connection.destroy())
      await probe.close()
      return port
    } catch (error) {
      if (!isPortTaken(error) || ++taken === TAKEN_PORTS_MAX) throw error
    }
  }
}

function isPortTaken(error: unknown): boolean {
  return error instanceof MqError && error.kind === 'portTaken'
}
