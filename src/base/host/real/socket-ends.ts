import type { Socket } from 'node:net'
import type { Connection } from '../../host.ts'

export type SocketEnds = Pick<Connection, 'remote' | 'local'>

export function endsOf(socket: Socket): SocketEnds {
  return {
    remote: { host: plainAddress(socket.remoteAddress), port: socket.remotePort ?? 0 },
    local: { host: plainAddress(socket.localAddress), port: socket.localPort ?? 0 },
  }
}

/** Removes the `::ffff:` prefix that IPv4 clients have on a socket that listens on `::`. */
export function plainAddress(address = ''): string {
  return address.startsWith('::ffff:') && address.includes('.') ? address.slice('::ffff:'.length) : address
}
