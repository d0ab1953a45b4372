import { SimulatedNetwork } from '#ternmq/base/host/simulated/simulated-net.ts'
import type { Connection, Net, NetSecurity } from '#ternmq/base/host.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { type OnFrame, tapFrames } from '../machine/tapped-frames.ts'
import { type Occurrence, PEER_CALLS } from './steps.ts'

const BROKER_PORT = 10_911

/** See `STEPS`. */
type Moment = 'sent' | 'received' | 'answered' | 'confirmed'

/** Reports the Kafka calls between brokers. */
export class TappedNetwork extends SimulatedNetwork {
  onStep: (occurrence: Occurrence) => void = () => undefined
  /** By the caller's port, which is unique in the network. */
  readonly #accepted = new Map<number, Connection>()

  override net(address: string, security?: NetSecurity): Net {
    const net = super.net(address, security)
    return {
      ...net,
      listen: (at, accept) =>
        net.listen(at, (end) => accept(at.port === BROKER_PORT ? this.#atReceiver(end) : end)),
      connect: async (to, timeoutMs, signal) => {
        const end = await net.connect(to, timeoutMs, signal)
        return to.port === BROKER_PORT ? this.#atCaller(end) : end
      },
    }
  }

  #atCaller(end: Connection): Connection {
    const hold = (): (() => void) => {
      const far = this.#accepted.get(end.local.port)
      far?.pause()
      end.destroy()
      return () => far?.resume()
    }
    const [written, read] = this.#taps(
      { other: end.local.host, host: end.remote.host, hold },
      'sent',
      'confirmed',
    )
    return tapFrames(end, { written, read })
  }

  #atReceiver(end: Connection): Connection {
    this.#accepted.set(end.remote.port, end)
    const [read, written] = this.#taps(
      { other: end.remote.host, host: end.local.host },
      'received',
      'answered',
    )
    return tapFrames(end, { written, read })
  }

  /** For the requests and for the responses. */
  #taps(ends: Omit<Occurrence, 'name'>, first: Moment, second: Moment): [OnFrame, OnFrame] {
    const calls = new Map<number, string>()
    return [
      (header) => {
        if (header.isResponse || header.code !== RequestCode.TERN_CALL_GROUP) return
        const code = header.requiredInteger('call')
        const call = PEER_CALLS.find((each) => each.code === code)?.name
        if (call === undefined) return
        calls.set(header.opaque, call)
        this.onStep({ ...ends, name: `${call} ${first}` })
      },
      ({ isResponse, opaque }) => {
        const call = isResponse ? calls.get(opaque) : undefined
        if (call !== undefined) this.onStep({ ...ends, name: `${call} ${second}` })
      },
    ]
  }
}
