import { MqError, messageOf } from '../../../../base/errors.ts'
import type { Host } from '../../../../base/host.ts'
import { withTimeout } from '../../../../base/with-timeout.ts'
import { type PeerCalls, PeerRefusal } from '../../../../cluster/peer-calls.ts'
import type { PlacedGroup } from '../../../../cluster/placement.ts'
import { MASTER_ID } from '../../../../protocol/model/master-id.ts'
import type { ForwardedCall } from '../../model/bodies/forwarded-call.ts'
import { GRPC_CALL, GRPC_ROUTE, type RouteQuery } from '../../model/bodies/grpc-calls.ts'
import type { GrpcRoute } from '../../model/bodies/grpc-route.ts'

/** Timeout for another broker's route; `CREATE_MS_MAX` applies if it creates a topic. Clients give up after 3 s. */
const READ_MS_MAX = 1000
const CREATE_MS_MAX = 1500

const REQUEST_MS_MAX = 2500

/** A warning about a broker is repeated after this time. */
const WARNING_INTERVAL_MS = 600_000
const WARNED_BROKERS_MAX = 1000

/** The route of another broker. */
export interface OtherRoute extends GrpcRoute {
  /** `host:port` of the master or Raft member that returned the route. Undefined if the broker has no gRPC port. */
  readonly source?: string
}

const WITHOUT_GRPC: GrpcRoute = { isSlave: false }

/** Sends route queries and forwarded 5.x calls to other brokers, which may be RocketMQ brokers. */
export class OtherBrokers {
  readonly #host: Pick<Host, 'clock' | 'log'>
  readonly #calls: PeerCalls
  readonly #warnedMs = new Map<string, number>()

  constructor(host: Pick<Host, 'clock' | 'log'>, calls: PeerCalls) {
    this.#host = host
    this.#calls = calls
  }

  /**
   * Asks the master for its route, then the other members: the NameServers may not know of a takeover yet.
   * @returns undefined if there is no result in time
   */
  async routeAt(broker: PlacedGroup, topic: string, creates: boolean): Promise<OtherRoute | undefined> {
    const { clock } = this.#host
    const addresses = [...broker.brokerAddrs].sort(([one], [other]) => one - other).map(([, each]) => each)
    if (addresses.length === 0) return WITHOUT_GRPC
    try {
      const asked = this.#calls.first(addresses, (address) =>
        this.#queryRoute(broker, address, { topic, creates }),
      )
      return await withTimeout(clock, asked, creates ? CREATE_MS_MAX : READ_MS_MAX)
    } catch (error) {
      this.#warn(broker, 'does not return its route, so 5.x clients get its last known one', messageOf(error))
      return undefined
    }
  }

  /**
   * Forwards a call to another broker, and returns its response.
   * @throws MqError busy, connectionLost, timeout
   */
  async forward(to: string, call: ForwardedCall): Promise<Buffer> {
    try {
      return await this.#calls.forward(to, GRPC_CALL, call, REQUEST_MS_MAX)
    } catch (error) {
      if (!(error instanceof PeerRefusal)) throw error
      throw new MqError('busy', `the broker at ${to} cannot handle this call: ${error.reason}`, {
        cause: error,
      })
    }
  }

  async #queryRoute(broker: PlacedGroup, address: string, query: RouteQuery): Promise<OtherRoute> {
    let route: GrpcRoute
    try {
      route = await this.#calls.forward(address, GRPC_ROUTE, query, REQUEST_MS_MAX)
    } catch (error) {
      if (!(error instanceof PeerRefusal && (error.isUnsupported || error.isDenied))) throw error
      const reason = error.isDenied
        ? 'it refuses this broker. Give both the same innerClientAuthenticationCredentials'
        : "it has no gRPC port. Update it, or use RocketMQ's proxy"
      return this.#excludeFromRoutes(broker, reason)
    }
    if (route.isSlave && broker.brokerAddrs.has(MASTER_ID))
      throw new MqError('notMaster', `${address} is a slave, and its master does not respond`)
    if (route.ports) return { ...route, source: address }
    return this.#excludeFromRoutes(
      broker,
      route.isSlave ? 'it has no master' : 'its gRPC port is off. Its log says why',
    )
  }

  #excludeFromRoutes(broker: PlacedGroup, reason: string): GrpcRoute {
    this.#warn(broker, `is not in the routes of 5.x clients: ${reason}`)
    return WITHOUT_GRPC
  }

  #warn({ brokerName }: PlacedGroup, problem: string, error?: string): void {
    const { clock, log } = this.#host
    const text = `broker ${brokerName} ${problem}`
    if (clock.monoMs() - (this.#warnedMs.get(text) ?? Number.NEGATIVE_INFINITY) < WARNING_INTERVAL_MS) return
    if (this.#warnedMs.size >= WARNED_BROKERS_MAX) this.#warnedMs.clear()
    this.#warnedMs.set(text, clock.monoMs())
    log.warn(error === undefined ? {} : { error }, text)
  }
}
