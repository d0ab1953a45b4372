import type { Socket } from 'node:net'
import { messageOf } from '../../errors.ts'
import type { Endpoint, Logger } from '../../host.ts'
import { isLoopback } from '../../written/address.ts'
import { type ProxyHeader, readProxyHeader } from './proxy-header.ts'
import { endsOf, type SocketEnds } from './socket-ends.ts'

/** Timeout for the PROXY header. Load balancers send it right after they have connected. */
const HEADER_MS_MAX = 5000

/** Limit of sockets that wait for their PROXY header. Beyond it, the oldest one times out at once. */
const WAITING_MAX = 256

/** Placeholder address of a proxied client for which only loopback addresses are known. */
const NO_ADDRESS = '0.0.0.0'

/** Reads the PROXY headers of the connections that one port accepts from load balancers. */
export class ProxyAcceptor {
  readonly #log: Logger
  readonly #onAccepted: (socket: Socket, ends: SocketEnds) => void
  /** Sockets that wait for their header, oldest first, each with a function that ends its wait. */
  readonly #waiting = new Map<Socket, () => void>()

  /** @param onAccepted gets a paused socket, whose next bytes are those of the client */
  constructor(log: Logger, onAccepted: (socket: Socket, ends: SocketEnds) => void) {
    this.#log = log
    this.#onAccepted = onAccepted
  }

  /**
   * A connection without a header is accepted too: tools and brokers may run on the machine of the load
   * balancer.
   * @param socket a new connection from which nothing has been read
   */
  accept(socket: Socket): void {
    const direct = endsOf(socket)
    let first: Buffer = Buffer.alloc(0)
    const stopWaiting = (): void => {
      clearTimeout(timer)
      this.#waiting.delete(socket)
      socket.off('data', onData).off('close', stopWaiting).pause()
    }
    const pass = (ends: SocketEnds, rest: Buffer): void => {
      stopWaiting()
      if (rest.length > 0) socket.unshift(rest)
      this.#onAccepted(socket, ends)
    }
    const refuse = (reason: string): void => {
      stopWaiting()
      this.#log.warn({ peer: direct.remote, reason }, 'closed a connection with an invalid PROXY header')
      socket.destroy()
    }
    const onData = (chunk: Buffer): void => {
      first = Buffer.concat([first, chunk])
      const header = headerOf(first, refuse)
      if (header === 'none') pass(direct, first)
      else if (typeof header === 'object')
        pass(proxiedEndpoints(direct, header.client), first.subarray(header.bytes))
    }
    const giveUp = (): void => (first.length === 0 ? pass(direct, first) : refuse('its end has not arrived'))
    const timer = setTimeout(giveUp, HEADER_MS_MAX)
    if (this.#waiting.size >= WAITING_MAX) this.#waiting.values().next().value?.()
    this.#waiting.set(socket, giveUp)
    // Log at debug level only, because health checks end with a reset.
    socket.on('error', (error) =>
      this.#log.debug({ error: messageOf(error) }, 'connection of a proxy failed'),
    )
    socket.on('data', onData).on('close', stopWaiting).resume()
  }

  close(): void {
    for (const socket of this.#waiting.keys()) socket.destroy()
  }
}

function headerOf(first: Buffer, refuse: (reason: string) => void): ProxyHeader | 'none' | 'incomplete' {
  try {
    return readProxyHeader(first)
  } catch (error) {
    refuse(messageOf(error))
    return 'incomplete'
  }
}

/**
 * Returns the endpoints of a proxied connection. They are never loopback addresses, so no later check trusts the client
 * as local. A loopback address in a header means the load balancer's machine.
 */
function proxiedEndpoints({ local, remote }: SocketEnds, client: Endpoint = remote): SocketEnds {
  const host = [client.host, remote.host].find((each) => !isLoopback(each)) ?? NO_ADDRESS
  return { remote: { host, port: client.port }, local: { host: '', port: local.port } }
}
