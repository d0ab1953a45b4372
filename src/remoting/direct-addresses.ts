import { setNewest } from '../base/newest.ts'
import { endpointOf, isLoopback } from '../base/written/address.ts'
import {
  CONNECTION_ENDS_FIELD,
  connectionEndsText,
  decodeListing,
  FROM_BROKER_FIELD,
  LISTING_FIELD,
  type ListedBroker,
} from '../protocol/frame/broker-listing.ts'
import type { CommandParts, RemotingCommand } from '../protocol/frame/remoting-command.ts'
import { RequestCode } from '../protocol/frame/request-code.ts'
import { ResponseCode } from '../protocol/frame/response-code.ts'
import type { RemotingConnection } from './remoting-connection.ts'

const CACHED_BROKERS_MAX = 10_000

/** Requests whose responses have addresses of brokers. */
const LISTING_CODES: ReadonlySet<number> = new Set([
  RequestCode.GET_ROUTEINFO_BY_TOPIC,
  RequestCode.GET_BROKER_CLUSTER_INFO,
  RequestCode.REGISTER_BROKER,
])

/** The broker in whose process a client runs. */
export interface LocalBroker {
  /** The address at which the broker reaches itself without a port mapping. Undefined if clients use it too. */
  readonly own?: ListedBroker | undefined
}

/**
 * Maps the client addresses of brokers to direct ones that bypass a port mapping. Brokers and tools still identify each
 * broker by its client address: only the connection goes elsewhere.
 */
export class DirectAddresses {
  readonly #localBroker: LocalBroker | undefined
  /** Brokers by advertised address, oldest first. Stopped ones stay, as the address may reach another broker here. */
  readonly #byClientAddress = new Map<string, ListedBroker>()
  /** Whether the NameServers report brokers' internal addresses. False after a response without, as from RocketMQ. */
  #namesrvListsBrokers = true

  /** @param home the broker in whose process this client runs; undefined for a tool */
  constructor(home?: LocalBroker) {
    this.#localBroker = home
  }

  /** Returns what the NameServers last reported about the broker with this client address. */
  listed(address: string): ListedBroker | undefined {
    const [listed, own] = [this.#byClientAddress.get(address), this.#localBroker?.own]
    return own?.address === address ? { ...listed, ...own } : listed
  }

  /** Whether the NameServers must be asked about this broker address, as for one that a user has typed. */
  isUnknown(address: string): boolean {
    return this.#namesrvListsBrokers && this.listed(address) === undefined
  }

  /** Returns the addresses at which to try a broker, in order: its internal one, then the advertised one. */
  addressesToTry(address: string): readonly [string, string?] {
    const direct = this.listed(address)?.direct ?? address
    // Skip the fallback if an address is loopback, because that reaches a different broker in each container.
    const isOnly = direct === address || [address, direct].some((each) => isLoopback(endpointOf(each).host))
    return isOnly ? [direct] : [direct, address]
  }

  responseListsBrokers(code: number): boolean {
    return LISTING_CODES.has(code)
  }

  /**
   * Sends a request, and records the brokers' internal addresses in its response.
   * @throws MqError connectionLost, timeout, badBody
   */
  async invoke(
    connection: Pick<RemotingConnection, 'local' | 'remote' | 'invoke'>,
    command: Omit<CommandParts, 'opaque'>,
    timeoutMs: number,
  ): Promise<RemotingCommand> {
    const { local, remote } = connection
    const extFields = {
      ...command.extFields,
      [CONNECTION_ENDS_FIELD]: connectionEndsText(`${local.host}:${local.port}`, remote),
      ...(this.#localBroker && { [FROM_BROKER_FIELD]: 'true' }),
    }
    const response = await connection.invoke({ ...command, extFields }, timeoutMs)
    const listing = response.extFields[LISTING_FIELD]
    if (response.code === ResponseCode.SUCCESS) this.#namesrvListsBrokers = listing !== undefined
    if (listing !== undefined) for (const broker of decodeListing(listing)) this.#recordBroker(broker)
    return response
  }

  #recordBroker(broker: ListedBroker): void {
    // Keep the known internal address of the same broker process: a more distant NameServer may not report it.
    const before = this.#byClientAddress.get(broker.address)
    const direct = broker.direct ?? (before?.startId === broker.startId ? before?.direct : undefined)
    setNewest(this.#byClientAddress, broker.address, { ...broker, direct }, CACHED_BROKERS_MAX)
  }
}
