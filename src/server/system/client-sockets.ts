import { MqError } from '../../base/errors.ts'
import type { Connection, Host, Listener, Net, ServerTls, TlsCredentials } from '../../base/host.ts'
import type { ListenRequest, Sockets } from '../../modules/contract/port.ts'
import { hasMainPort, type Protocol } from '../../modules/contract/protocol.ts'
import { OwnCertificate } from '../../security/own-certificate.ts'
import { securedNet } from '../../security/secured-net.ts'
import { advertisedHost, bindingOf, configForProtocol, directHostOf } from '../config/addresses.ts'
import { flagName } from '../config/config.ts'
import { listenFor } from '../config/listening.ts'
import { reservedUseOf } from '../config/ports.ts'
import type { Config } from '../config/settings.ts'

/** Opens the protocols' client ports with the configured addresses and certificates. */
export class ClientSockets implements Sockets {
  readonly #host: Host
  readonly #config: Config
  readonly #tls: ServerTls | undefined
  #certificate: OwnCertificate | undefined

  /** @param tls the operator's TLS configuration, which `host.net` already uses */
  constructor(host: Host, config: Config, tls: ServerTls | undefined) {
    this.#host = host
    this.#config = config
    this.#tls = tls
  }

  get bindAddress(): string {
    return this.#config.bindAddress
  }

  clientsHost(protocol: Protocol): string {
    return advertisedHost(configForProtocol(protocol, this.#config))
  }

  directHost(protocol: Protocol): string {
    const config = configForProtocol(protocol, this.#config)
    return config.advertisedAddress === '' ? advertisedHost(config) : directHostOf(config)
  }

  async listen(request: ListenRequest, accept: (connection: Connection) => void): Promise<Listener> {
    const { port, protocol, setting } = request
    const use = hasMainPort(protocol) ? undefined : reservedUseOf(this.#config, port)
    if (use !== undefined)
      throw new MqError(
        'portTaken',
        `port ${port} is ${use}: choose another port with --${flagName(setting)}`,
      )
    const { defaultTls } = protocol.listener
    const net = this.#netOf(request)
    const { addressSetting, host } = bindingOf(protocol, this.#config)
    const at = { host, port }
    const listener = await listenFor({ ...request, addressSetting }, at, () =>
      net.listen(at, accept, 'clients'),
    )
    const close = async (): Promise<void> => {
      await listener.close()
      await this.#certificate?.saved
    }
    return defaultTls ? { endpoint: listener.endpoint, close } : listener
  }

  #netOf({ clientsHost, isTlsOnly, protocol, setting }: ListenRequest): Net {
    const { defaultTls } = protocol.listener
    if (!isTlsOnly) return defaultTls ? this.#withTls(defaultTls.alpn, clientsHost) : this.#host.net
    const given = this.#tls
    if (!given)
      throw new MqError(
        'badSetting',
        `${setting} requires TLS: set tlsServerCertPath and tlsServerKeyPath, and do not disable tlsServerMode`,
      )
    const server: ServerTls = {
      mode: 'enforcing',
      enforcedBy: `its port is ${setting}`,
      clientAuth: given.clientAuth,
      get credentials(): TlsCredentials {
        return given.credentials
      },
    }
    return securedNet(this.#host.net, this.#config, { server })
  }

  /** Returns a network that accepts TLS, with a generated certificate if the operator has configured none. */
  #withTls(alpn: readonly string[], clientsHost: string): Net {
    const [config, given] = [this.#config, this.#tls]
    this.#certificate ??= new OwnCertificate(this.#host, config.storePathRootDir, clientsHost)
    const source = given ?? this.#certificate
    const server: ServerTls = {
      mode: given?.mode ?? 'permissive',
      clientAuth: given?.clientAuth ?? 'none',
      protocols: alpn,
      isOnDemand: true,
      get credentials(): TlsCredentials {
        if (config.tlsServerMode !== 'disabled') return source.credentials
        throw new MqError(
          'notSupported',
          'tlsServerMode is disabled: turn TLS off in the client, or remove this setting',
        )
      },
    }
    return securedNet(this.#host.net, config, { server })
  }
}
