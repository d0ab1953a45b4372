import { createServer } from 'node:net'

/** Below the range from which Linux assigns ports to outgoing connections. */
const [FIRST, LAST] = [15_000, 30_000]

let next = FIRST + (process.pid % 1000) * 15

/**
 * Returns free loopback ports for one target: one for the NameServer, three for the broker, one for
 * HTTP, and one for a gateway of another protocol. RocketMQ uses fixed distances: the VIP port is
 * two below the broker's port, the HA port one above.
 * @param brokerCount with shards or replicas. Each further broker has its ports 10 higher
 */
export async function freePorts(brokerCount = 1) {
  const span = brokerCount === 1 ? 8 : 10 * brokerCount
  for (let tries = 0; tries < 500; tries++) {
    const base = next
    next = next + span < LAST ? next + span : FIRST
    const broker = base + 4
    const ports = { http: base, namesrv: base + 1, vip: broker - 2, broker, ha: broker + 1, line: base + 6 }
    const free = await Promise.all(Array.from({ length: span }, (_, at) => isFree(base + at)))
    if (free.every(Boolean)) return ports
  }
  throw new Error(`no free ports between ${FIRST} and ${LAST}`)
}

function isFree(port) {
  return new Promise((resolve) => {
    const server = createServer()
    server.once('error', () => resolve(false))
    server.listen({ host: '127.0.0.1', port }, () => server.close(() => resolve(true)))
  })
}
