import { createServer } from 'node:net'

/** Loopback ports of one measured server. */
export interface ServerPorts {
  readonly namesrvPort: number
  /** Remoting port. RocketMQ also uses the port two below it and the port above it. */
  readonly listenPort: number
  readonly httpPort: number
  /** Port of a member of a Raft group for the other members. */
  readonly raftPort: number
}

/** Below the range from which Linux assigns ports to outgoing connections. */
const [FIRST_PORT, LAST_PORT] = [15_000, 30_000]
const PORTS_OF_A_SERVER = 6
/** Ports of earlier calls. They look free until their server starts. */
const assigned = new Set<number>()

/**
 * Returns ports that are currently free. If another program takes one of them first, the server's
 * start fails with a message.
 */
export async function freePorts(): Promise<ServerPorts> {
  for (let tries = 0; tries < 100; tries++) {
    const first = FIRST_PORT + Math.floor(Math.random() * (LAST_PORT - FIRST_PORT - PORTS_OF_A_SERVER))
    const wanted = Array.from({ length: PORTS_OF_A_SERVER }, (_, i) => first + i)
    if (wanted.some((port) => assigned.has(port))) continue
    const free = await Promise.all(wanted.map(isFree))
    if (!free.every(Boolean)) continue
    for (const port of wanted) assigned.add(port)
    return { namesrvPort: first, httpPort: first + 1, raftPort: first + 3, listenPort: first + 4 }
  }
  throw new Error(`found no ${PORTS_OF_A_SERVER} consecutive free ports`)
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer()
    server.once('error', () => resolve(false))
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)))
  })
}
