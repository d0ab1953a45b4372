import { messageOf, MqError } from '../../base/errors.ts'
import type { Connection, Endpoint, Host, Listener, Net, ServerTls } from '../../base/host.ts'
import { endpointOf, isLoopback } from '../../base/written/address.ts'
import { ProbeWatch } from '../../gateways/grpc/probe-watch.ts'
import { OwnCertificate } from '../../security/own-certificate.ts'
import { securedNet } from '../../security/secured-net.ts'
import { advertisedHost } from '../config/addresses.ts'
import { listenFor, type PortUse } from '../config/listening.ts'
import { otherUseOf } from '../config/ports.ts'
import type { Config } from '../config/settings.ts'
import { grpcTlsOf } from './grpc-tls.ts'

const MARKS_MAX = 32

export const GRPC_PORT: PortUse = { what: 'gRPC', setting: 'grpcServerPort' }

/**
 * The gRPC address of a broker in its own network. Undefined if it has none besides the one that clients get.
 * @param direct see `BrokerSettings`
 */
export function directGrpcOf(
  direct: Endpoint | undefined,
  { endpoint }: Pick<GrpcPort, 'endpoint'>,
): Endpoint | undefined {
  return direct && endpoint && !isLoopback(direct.host)
    ? { host: direct.host, port: endpoint.port }
    : undefined
}

/** The port for 5.x clients. It stays open while the broker of the process is replaced. */
export class GrpcPort {
  /** Takes each new connection, which has not been started. Without it, they are closed. */
  onConnection: ((connection: Connection) => void) | undefined
  /** The address that clients get. Undefined if gRPC is off. */
  advertised: Endpoint | undefined
  /** Why gRPC is off. Undefined if the port is open. */
  offReason: string | undefined = 'grpcServerMode is disabled'
  /** Marks of the last probes, oldest first. They show `ternmq doctor` that an address leads here. */
  readonly marks: string[] = []
  #listener: Listener | undefined
  #certificate: OwnCertificate | undefined

  /** Where it listens. Undefined if gRPC is off. */
  get endpoint(): Endpoint | undefined {
    return this.#listener?.endpoint
  }

  /**
   * @param tls that of the other ports
   * @throws MqError portTaken, badSetting if grpcServerMode is required
   */
  async open(host: Host, config: Config, tls: ServerTls | undefined): Promise<void> {
    if (config.grpcServerMode === 'disabled') return
    const given = config.advertisedGrpcAddress === '' ? undefined : endpointOf(config.advertisedGrpcAddress)
    const clientsHost = given?.host ?? advertisedHost(config)
    this.#certificate = new OwnCertificate(host, config.storePathRootDir, clientsHost)
    const net = securedNet(host.net, config, { server: grpcTlsOf(config, tls, this.#certificate) })
    try {
      this.#listener = await this.#listen(net, config)
      this.advertised = given ?? { host: clientsHost, port: this.#listener.endpoint.port }
      this.offReason = undefined
    } catch (error) {
      if (config.grpcServerMode === 'required' || !(error instanceof MqError)) throw error
      this.offReason = messageOf(error)
      host.log.warn({}, `gRPC is off, so 5.x clients cannot connect: ${this.offReason}`)
    }
  }

  /** Accepts no more connections. */
  async close(): Promise<void> {
    await this.#listener?.close()
    await this.#certificate?.saved
  }

  async #listen(net: Net, config: Config): Promise<Listener> {
    const at = { host: config.bindAddress, port: config.grpcServerPort }
    const use = otherUseOf(config, at.port)
    if (use !== undefined)
      throw new MqError('portTaken', `port ${at.port} is ${use}: choose another port with --grpc-server-port`)
    return listenFor(GRPC_PORT, at, () => net.listen(at, (connection) => this.#accept(connection), 'clients'))
  }

  #accept(connection: Connection): void {
    if (this.onConnection) this.onConnection(new ProbeWatch(connection, this.#noteMark))
    else connection.destroy()
  }

  readonly #noteMark = (mark: string): void => {
    if (this.marks.push(mark) > MARKS_MAX) this.marks.shift()
  }
}
