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
 * Finds different free ports for servers that must know each other's ports before they start.
 * @throws MqError portTaken when there are too few; the error of the network
 */
export async function freePorts(
  host: Pick<Host, 'net' | 'random'>,
  address: string,
  count: number,
): Promise<number[]> {
  const ports = new Set<number>()
  for (let taken = 0; ports.size < count; ) {
    const port = somePort(host)
    try {
      const probe = await host.net.listen({ host: address, port }, (connection) => connection.destroy())
      await probe.close()
      ports.add(port)
    } catch (error) {
      if (!isPortTaken(error) || ++taken === TAKEN_MAX) throw error
    }
  }
  return [...ports]
}

function isPortTaken(error: unknown): boolean {
  return error instanceof MqError && error.kind === 'portTaken'
}
