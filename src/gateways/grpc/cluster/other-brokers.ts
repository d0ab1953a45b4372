import { MqError, messageOf } from '../../../base/errors.ts'
import type { Host } from '../../../base/host.ts'
import { inTime } from '../../../base/in-time.ts'
import { decodeGrpcRoute, type GrpcRoute } from '../../../protocol/peer/grpc-route.ts'
import type { BrokerData } from '../../../protocol/body/topic-route-data.ts'
import { RequestCode } from '../../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../../protocol/frame/response-code.ts'
import type { ForwardedCall } from '../../../protocol/model/forwarded-call.ts'
import { MASTER_ID } from '../../../protocol/model/master-id.ts'
import type { RemotingClient } from '../../../remoting/remoting-client.ts'
import { ServerList } from '../../../remoting/server-list.ts'

/** Time for a broker to return its route, and to create a topic. Clients give up after 3 s. */
const READ_MS_MAX = 1000
const CREATE_MS_MAX = 1500

const REQUEST_MS_MAX = 2500

/** A warning about a broker is repeated after this time. */
const WARNING_MS = 600_000
const WARNINGS_MAX = 1000

/** The route of another broker. */
export interface OtherRoute extends GrpcRoute {
  /** `host:port` of the master or member that has returned it. Undefined without gRPC. */
  readonly source?: string
}

const WITHOUT_GRPC: GrpcRoute = { isSlave: false }

/** The requests for 5.x clients to other brokers, which may be RocketMQ's. */
export class OtherBrokers {
  readonly #host: Pick<Host, 'clock' | 'log'>
  readonly #client: Pick<RemotingClient, 'invoke'>
  readonly #warnedMs = new Map<string, number>()

  /** @param client signs the requests with the credentials of this broker */
  constructor(host: Pick<Host, 'clock' | 'log'>, client: Pick<RemotingClient, 'invoke'>) {
    this.#host = host
    this.#client = client
  }

  /**
   * Asks the master first. The NameServers may not know yet that another member of its group has taken over.
   * @returns undefined if there is no result in time
   */
  async routeAt(broker: BrokerData, topic: string, creates: boolean): Promise<OtherRoute | undefined> {
    const { clock } = this.#host
    const addresses = [...broker.brokerAddrs].sort(([one], [other]) => one - other).map(([, each]) => each)
    if (addresses.length === 0) return WITHOUT_GRPC
    const members = new ServerList(addresses, { clock, client: this.#client, onSkipped: () => undefined })
    const fields = { topic, ...(creates && { create: 'true' }) }
    try {
      const asked = members.first((address) => this.#ask(broker, address, fields))
      return await inTime(clock, asked, creates ? CREATE_MS_MAX : READ_MS_MAX)
    } catch (error) {
      this.#warn(broker, 'does not return its route, so 5.x clients get its last known one', messageOf(error))
      return undefined
    }
  }

  /**
   * Passes a call on, and returns its response.
   * @throws MqError busy, connectionLost, timeout
   */
  async forward(to: string, { address, body, method, queueId }: ForwardedCall): Promise<Buffer> {
    const extFields = { method, address, queueId: String(queueId) }
    const request = { code: RequestCode.TERN_FORWARD_GRPC_CALL, extFields, body }
    const response = await this.#client.invoke(to, request, REQUEST_MS_MAX)
    if (response.code === ResponseCode.SUCCESS) return response.body
    throw new MqError(
      'busy',
      `the broker at ${to} cannot handle this call: ${response.remark ?? response.code}`,
    )
  }

  async #ask(broker: BrokerData, address: string, extFields: Record<string, string>): Promise<OtherRoute> {
    const request = { code: RequestCode.TERN_GET_GRPC_ROUTE, extFields }
    const { body, code, remark = '' } = await this.#client.invoke(address, request, REQUEST_MS_MAX)
    if (code === ResponseCode.REQUEST_CODE_NOT_SUPPORTED)
      return this.#leaveOut(broker, "it has no gRPC port. Update it, or use RocketMQ's proxy")
    if (code === ResponseCode.NO_PERMISSION)
      return this.#leaveOut(
        broker,
        'it refuses this broker. Give both the same innerClientAuthenticationCredentials',
      )
    if (code !== ResponseCode.SUCCESS) throw new MqError('refused', `${remark} (code ${code})`)
    const route = decodeGrpcRoute(body)
    if (route.isSlave && broker.brokerAddrs.has(MASTER_ID))
      throw new MqError('notMaster', `${address} is a slave, and its master does not respond`)
    if (route.ports) return { ...route, source: address }
    return this.#leaveOut(
      broker,
      route.isSlave ? 'it has no master' : 'its gRPC port is off. Its log says why',
    )
  }

  #leaveOut(broker: BrokerData, reason: string): GrpcRoute {
    this.#warn(broker, `is not in the routes of 5.x clients: ${reason}`)
    return WITHOUT_GRPC
  }

  #warn({ brokerName }: BrokerData, problem: string, error?: string): void {
    const { clock, log } = this.#host
    const text = `broker ${brokerName} ${problem}`
    if (clock.monoMs() - (this.#warnedMs.get(text) ?? Number.NEGATIVE_INFINITY) < WARNING_MS) return
    if (this.#warnedMs.size >= WARNINGS_MAX) this.#warnedMs.clear()
    this.#warnedMs.set(text, clock.monoMs())
    log.warn(error === undefined ? {} : { error }, text)
  }
}
