import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { Remoting } from '../peer/remoting.ts'

const CONNECT_MS_MAX = 10_000

/** How clients reach the port for gRPC. */
interface GrpcAccess {
  readonly port: number
  readonly isTls: boolean
}

/** The many connections of a load. */
export class Crowd {
  readonly port: number
  readonly namesrvPort: number
  readonly #grpc: GrpcAccess
  readonly #sockets: Socket[] = []
  readonly #clients: Remoting[] = []

  constructor(port: number, namesrvPort: number, grpc: GrpcAccess) {
    this.#grpc = grpc
    this.port = port
    this.namesrvPort = namesrvPort
  }

  /** Opens connections that send any bytes, and read nothing until they are resumed. */
  async sockets(count: number, port: number = this.port, isTls = false): Promise<Socket[]> {
    const to = { host: '127.0.0.1', port }
    const open = (): Socket => (isTls ? connectTls({ ...to, rejectUnauthorized: false }) : connect(to))
    const sockets = Array.from({ length: count }, () => open().pause())
    this.#sockets.push(...sockets)
    // the broker may close them
    for (const socket of sockets) socket.on('error', () => socket.destroy())
    await Promise.all(sockets.map((socket) => once(socket, isTls ? 'secureConnect' : 'connect')))
    return sockets
  }

  /** The same for gRPC. */
  grpcSockets(count: number): Promise<Socket[]> {
    return this.sockets(count, this.#grpc.port, this.#grpc.isTls)
  }

  /** Opens connections that behave well. */
  async clients(count: number): Promise<Remoting[]> {
    const opened = Array.from({ length: count }, () => Remoting.open(this.port, CONNECT_MS_MAX))
    const clients = await Promise.all(opened)
    this.#clients.push(...clients)
    return clients
  }

  close(): void {
    for (const socket of this.#sockets.splice(0)) socket.destroy()
    for (const client of this.#clients.splice(0)) client.close()
  }
}
