import { SimulatedNetwork } from '#ternmq/base/host/simulated/simulated-net.ts'
import type { Connection, Net, NetSecurity } from '#ternmq/base/host.ts'
import { requestCodeName } from '#ternmq/protocol/frame/request-code.ts'
import { tapFrames } from '../machine/tapped-frames.ts'

const REMOTING_PORTS = [9876, 10_911]

/** `bytes` includes the responses. */
export type Traffic = { requests: number; bytes: number }

/** Counts the requests to brokers and NameServers. */
export class CountedNetwork extends SimulatedNetwork {
  /** By the name of the request. An attempt to connect counts as `connect`. */
  readonly traffic = new Map<string, Traffic>()

  override net(address: string, security?: NetSecurity): Net {
    const net = super.net(address, security)
    return {
      ...net,
      connect: async (to, timeoutMs, signal) => {
        if (!REMOTING_PORTS.includes(to.port)) return net.connect(to, timeoutMs, signal)
        this.#add('connect', 1, 0)
        return this.#tapped(await net.connect(to, timeoutMs, signal))
      },
    }
  }

  #tapped(connection: Connection): Connection {
    const names = new Map<number, string>()
    return tapFrames(connection, {
      written: ({ code, opaque }, bytes) => {
        const name = requestCodeName(code) ?? String(code)
        names.set(opaque, name)
        this.#add(name, 1, bytes)
      },
      read: ({ opaque }, bytes) => {
        this.#add(names.get(opaque) ?? 'from a server', 0, bytes)
        names.delete(opaque)
      },
    })
  }

  #add(name: string, requests: number, bytes: number): void {
    const sum = this.traffic.get(name) ?? { requests: 0, bytes: 0 }
    this.traffic.set(name, { requests: sum.requests + requests, bytes: sum.bytes + bytes })
  }
}
