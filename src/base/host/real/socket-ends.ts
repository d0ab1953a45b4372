import type { Socket } from 'node:net'
import type { Connection } from '../../host.ts'

export type Ends = Pick<Connection, 'remote' | 'local'>

export function endsOf(socket: Socket): Ends {
  return {
    remote: { host: plainAddress(socket.remoteAddress), port: socket.remotePort ?? 0 },
    local: { host: plainAddress(socket.localAddress), port: socket.localPort ?? 0 },
  }
}

/** IPv4 clients of a socket that listens on `::` have addresses such as `::ffff:1.2.3.4`. */
export function plainAddress(address = ''): string {
  return address.startsWith('::ffff:') && address.includes('.') ? address.slice('::ffff:'.length) : address
}
