import { randomInt } from 'node:crypto'
import { createServer, type Server } from 'node:net'

/** Ports of a broker process. */
export interface Ports {
  readonly namesrv: number
  readonly broker: number
  readonly http: number
}

/** Ports to choose from. */
export interface PortRange {
  readonly first: number
  readonly count: number
}

/** Default: below the ports that the kernel and TernMQ choose by themselves. */
export const TEST_PORTS: PortRange = { first: 11_000, count: 5376 }

/** Ports are given in blocks. A process claims one by listening on its last port. */
const BLOCK_PORTS = 8
const CLAIMS_MAX = 64
const TRIES_MAX = 1000

/** Oldest first. */
const claims: Server[] = []

/**
 * Returns free ports. The port two below the broker's is also free, for RocketMQ's VIP channel, and
 * the one above it, for slaves. Tests that run at the same time do not get them, also while the broker is down.
 */
export async function freePorts({ first: lowest, count }: PortRange = TEST_PORTS): Promise<Ports> {
  for (let tries = 0; tries < TRIES_MAX; tries++) {
    const first = lowest + BLOCK_PORTS * randomInt(Math.floor(count / BLOCK_PORTS))
    const claim = await listenOn(first + BLOCK_PORTS - 1)
    if (!claim) continue
    const ports = Array.from({ length: BLOCK_PORTS - 1 }, (_, index) => first + index)
    if ((await Promise.all(ports.map(isFree))).every(Boolean)) {
      if (claims.push(claim) > CLAIMS_MAX) claims.shift()?.close()
      return { namesrv: first, http: first + 1, broker: first + 4 }
    }
    claim.close()
  }
  throw new Error(`found no ${BLOCK_PORTS} consecutive free ports from ${lowest} on`)
}

async function isFree(port: number): Promise<boolean> {
  const server = await listenOn(port)
  if (server) await new Promise((resolve) => server.close(resolve))
  return server !== undefined
}

/** Returns undefined if the port is in use. The server does not keep the process alive. */
function listenOn(port: number): Promise<Server | undefined> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy())
    server.once('error', () => resolve(undefined))
    server.listen(port, '127.0.0.1', () => resolve(server.unref()))
  })
}
