import { randomInt } from 'node:crypto'
import { connect, createServer, type Server } from 'node:net'

/** Ports of one server. */
export interface Ports {
  readonly namesrv: number
  readonly http: number
  readonly broker: number
  /** RocketMQ's VIP channel: always two below `broker`. */
  readonly vip: number
  /** For slaves: always one above `broker`. */
  readonly ha: number
  readonly raft: number
  readonly grpc: number
  readonly kafka: number
  /** For any other listener. */
  readonly spare: number
}

/** Ports to choose from. */
export interface PortRange {
  readonly first: number
  readonly count: number
}

/** Default: below the ports that the kernel and TernMQ choose by themselves. */
export const TEST_PORTS: PortRange = { first: 11_000, count: 5380 }

/** Ports are given in blocks, which have the distance of shards. A process claims one by listening on its last port. */
const BLOCK_PORTS = 10
const CLAIMS_MAX = 64
const TRIES_MAX = 1000

/** Oldest first. */
const claims: Server[] = []

/**
 * Returns free ports. Other processes that use this function do not get them, also while the server is down.
 * With `brokerCount`, the same ports plus 10, 20 and so on are reserved for further shards or replicas.
 */
export async function freePorts({
  first = TEST_PORTS.first,
  count = TEST_PORTS.count,
  brokerCount = 1,
}: Partial<PortRange> & { readonly brokerCount?: number } = {}): Promise<Ports> {
  for (let tries = 0; tries < TRIES_MAX; tries++) {
    const base = first + BLOCK_PORTS * randomInt(Math.floor(count / BLOCK_PORTS) - brokerCount + 1)
    const blocks = Array.from({ length: brokerCount }, (_, index) => claim(base + index * BLOCK_PORTS))
    const claimed = (await Promise.all(blocks)).filter((server) => server !== undefined)
    if (claimed.length === brokerCount) {
      for (const server of claimed) if (claims.push(server) > CLAIMS_MAX) claims.shift()?.close()
      return portsFrom(base)
    }
    for (const server of claimed) server.close()
  }
  throw new Error(`found no ${BLOCK_PORTS * brokerCount} consecutive free ports from ${first} on`)
}

/** Whether a server listens on this port. */
export function accepts(port: number, host = '127.0.0.1'): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host, port })
    socket.once('connect', () => {
      socket.destroy()
      resolve(true)
    })
    socket.once('error', () => resolve(false))
  })
}

function portsFrom(base: number): Ports {
  return {
    namesrv: base,
    http: base + 1,
    vip: base + 2,
    raft: base + 3,
    broker: base + 4,
    ha: base + 5,
    grpc: base + 6,
    kafka: base + 7,
    spare: base + 8,
  }
}

/** Returns undefined if a port of the block is in use. */
async function claim(base: number): Promise<Server | undefined> {
  const server = await listenOn(base + BLOCK_PORTS - 1)
  if (!server) return undefined
  if ((await Promise.all(Object.values(portsFrom(base)).map(isFree))).every(Boolean)) return server
  server.close()
  return undefined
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
