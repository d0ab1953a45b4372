import { MqError } from '../../../base/errors.ts'
import type { Connection } from '../../../base/host.ts'
import type { Broker } from '../../../broker/broker.ts'
import type { Cluster } from '../../../cluster/cluster.ts'
import { GRPC_ADDRESS_INFO, GRPC_MARKS_INFO, GRPC_OFF_INFO } from '../../../protocol/model/port-facts.ts'
import type { GatewayFactory } from '../../contract/gateway.ts'
import { ProbeDetectingConnection, ProbeMarks } from '../../contract/probe-marks.ts'
import type { ReportedAddresses, Service, ServiceContext } from '../../contract/service.ts'
import { GRPC_CALL } from '../model/bodies/grpc-calls.ts'
import type { GrpcPorts } from '../model/bodies/grpc-route.ts'
import { OwnRoute } from './cluster/own-route.ts'
import { GRPC_PROBE_PREFIX } from './codec/grpc-probe.ts'
import { directGrpcOf, groupPortsOf, reportedAddressOf, reportedDirectAddressOf } from './group-ports.ts'
import type { GrpcGateway } from './grpc-gateway.ts'
import type { ForwardedCall, GrpcSettings } from './grpc-parts.ts'

/** The gRPC service of one process. It answers other brokers and `ternmq doctor` without loading the gateway. */
export class GrpcService implements Service {
  readonly #context: ServiceContext<GrpcSettings>
  readonly #probeMarks = new ProbeMarks()
  #ownRoute: OwnRoute | undefined
  /** The most recently created gateway. It handles the calls that other brokers forward. */
  #gateway: GrpcGateway | undefined

  constructor(context: ServiceContext<GrpcSettings>) {
    this.#context = context
  }

  async load(): Promise<GatewayFactory> {
    const { ClusterRoutes, GrpcGateway } = await import('./gateway-code.ts')
    const { settings } = this.#context
    return ({ access, broker, budget, cluster, turn }) => {
      if (!this.#ownRoute) throw new MqError('internal', 'a gRPC gateway requires an opened broker')
      const routes = new ClusterRoutes(broker, cluster, this.#ownRoute)
      this.#gateway = new GrpcGateway(broker, { turn, budget, settings, access, cluster: routes })
      return this.#gateway
    }
  }

  opened(broker: Broker, cluster: Cluster): void {
    this.#ownRoute = new OwnRoute(broker, cluster.calls)
    this.#gateway = undefined
    if (!this.#context.port.isServed) return
    this.#ownRoute.ports = () => this.#portsOf(broker, cluster)
    cluster.calls.serve(GRPC_CALL, (call) => this.#handleForwarded(call))
  }

  wrap(connection: Connection): Connection {
    return new ProbeDetectingConnection(connection, GRPC_PROBE_PREFIX, this.#probeMarks, { isAnswered: true })
  }

  reportedAddresses({ settings }: Broker): ReportedAddresses {
    const { port } = this.#context
    const direct = settings.direct && { ...settings.direct, ip: settings.directIp ?? settings.direct.host }
    const own = { ...settings.advertised, ip: settings.storeHost.host, direct }
    return { address: reportedAddressOf(own, port), direct: reportedDirectAddressOf(own, port) }
  }

  facts(): Record<string, string> {
    const { address, offReason = '' } = this.#context.port
    const state = address === '' ? { [GRPC_OFF_INFO]: offReason } : { [GRPC_ADDRESS_INFO]: address }
    return { [GRPC_MARKS_INFO]: this.#probeMarks.text, ...state }
  }

  #portsOf(broker: Broker, cluster: Cluster): GrpcPorts | undefined {
    if (broker.settings.isRaftMember) return groupPortsOf(cluster.nodes())
    const { port } = this.#context
    const [running, at] = [port.advertised, directGrpcOf(broker.settings.direct, port)]
    return running && { addresses: [running], running, direct: at && { addresses: [at], running: at } }
  }

  async #handleForwarded(call: ForwardedCall): Promise<Buffer> {
    const { port } = this.#context
    if (!port.gateway) await port.ensureGateway()
    if (port.gateway && this.#gateway) return this.#gateway.handleForwarded(call)
    throw new MqError('busy', 'the gRPC gateway of this broker does not run. Try again')
  }
}
