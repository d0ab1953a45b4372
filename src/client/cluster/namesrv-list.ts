import { messageOf } from '../../base/errors.ts'
import type { Clock, Logger } from '../../base/host.ts'
import { addressesOf } from '../../base/written/address.ts'
import type { CommandParts, RemotingCommand } from '../../protocol/frame/remoting-command.ts'
import type { RemotingClient } from '../../remoting/remoting-client.ts'
import { ServerList } from '../../remoting/server-list.ts'
import { ClientError } from '../client-error.ts'

export interface NamesrvListParts {
  readonly clock: Clock
  readonly remoting: RemotingClient
  readonly log: Logger
  /** Selects the first NameServer to use, so that clients are spread over the servers. */
  readonly start: number
}

/** NameServers of a client. It uses one of them, and changes to the next when that one does not respond. */
export class NamesrvList {
  readonly #servers: ServerList
  readonly #remoting: RemotingClient

  /** @param addresses `host:port`. Host names are resolved for each connection. */
  constructor(addresses: readonly string[], { clock, remoting, log, start }: NamesrvListParts) {
    this.#remoting = remoting
    const onSkipped = (namesrv: string, error: unknown): void =>
      log.warn({ namesrv, error: messageOf(error) }, 'NameServer does not respond')
    this.#servers = new ServerList(addresses, { clock, client: remoting, start, onSkipped })
  }

  get addresses(): readonly string[] {
    return this.#servers.addresses
  }

  /** Address of the NameServer that gets the next request. */
  get current(): string {
    return this.#servers.current
  }

  /** Switches to the next NameServer for further requests. */
  skip(): void {
    this.#servers.skip()
  }

  /**
   * Returns the IP address of this machine, as used to connect to a NameServer.
   * @throws ClientError connectionLost when none can be reached
   */
  async localAddress(): Promise<string> {
    try {
      const { local } = await this.#servers.firstSuccess((address) => this.#remoting.connection(address))
      return local.host
    } catch (error) {
      throw this.#unreachableError('cannot reach any NameServer', error)
    }
  }

  /**
   * Sends a request to one NameServer after another until one responds, with any code.
   * @throws ClientError connectionLost when none responds
   */
  async invoke(command: Omit<CommandParts, 'opaque'>): Promise<RemotingCommand> {
    try {
      return await this.#servers.invoke(command)
    } catch (error) {
      throw this.#unreachableError('no NameServer responds', error)
    }
  }

  #unreachableError(problem: string, cause: unknown): ClientError {
    return new ClientError('connectionLost', `${problem}: ${this.addresses.join(';')}`, { cause })
  }
}

/**
 * Parses the NameServer addresses option: a list, or a text separated by `;` or `,`.
 * @throws MqError invalidParameter when there is none, or one is not `host:port`
 */
export function namesrvAddresses(given: string | readonly string[]): string[] {
  const addresses = addressesOf(given)
  if (addresses.length === 0)
    throw new ClientError(
      'invalidParameter',
      'namesrv is empty: set it to the address of a NameServer, such as localhost:9876',
    )
  return addresses
}
