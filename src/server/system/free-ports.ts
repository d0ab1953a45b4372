import { MqError } from '../../base/errors.ts'
import type { Host } from '../../base/host.ts'

/** Systems use this range neither for outgoing connections, nor for listeners on port 0. */
const CANDIDATES = { from: 16_384, count: 16_000 }

/** Most ports in use before the search ends. */
const TAKEN_MAX = 50

/** A port that only a program which asks for this number can take. It may be in use. */
export function somePort({ random }: Pick<Host, 'random'>): number {
  return CANDIDATES.from + (random.u32() % CANDIDATES.count)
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
    const port = somePort(host)
    if (planned.has(port)) continue
    try {
      const probe = await host.net.listen({ host: address, port }, (connection) => connection.destroy())
      await probe.close()
      return port
    } catch (error) {
      if (!isPortTaken(error) || ++taken === TAKEN_MAX) throw error
    }
  }
}

function isPortTaken(error: unknown): boolean {
  return error instanceof MqError && error.kind === 'portTaken'
}
