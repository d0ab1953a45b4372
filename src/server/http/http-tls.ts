import type { Server } from 'node:http'
import type { Socket } from 'node:net'
import { endsOf } from '../../base/host/real/socket-ends.ts'
import { TLS_HANDSHAKE, type TlsHandshakes } from '../../base/host/real/tls-handshakes.ts'

/**
 * Lets a server speak TLS too: the first byte of a connection shows which it is. Plain connections are always
 * served, because probes and Prometheus use them. The dashboard refuses them if TLS is enforced.
 */
export function acceptTls(server: Server, handshakes: TlsHandshakes): void {
  const parsers = server.listeners('connection')
  const serve = (socket: Socket): void => {
    for (const parser of parsers) parser.call(server, socket)
    socket.resume()
  }
  server.removeAllListeners('connection')
  server.on('connection', (socket: Socket) => {
    const drop = (): void => void socket.destroy()
    socket.on('error', drop).once('end', drop).setTimeout(server.headersTimeout, drop)
    socket.once('data', (first: Buffer) => {
      socket.off('end', drop).off('timeout', drop).setTimeout(0).pause().unshift(first)
      if (first[0] !== TLS_HANDSHAKE) serve(socket)
      else handshakes.begin(socket, { peer: endsOf(socket).remote, onSecured: serve })
    })
  })
}
