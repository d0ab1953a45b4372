import { setNewest } from '../base/newest.ts'
import { endpointOf, isLoopback } from '../base/written/address.ts'
import {
  decodeListing,
  ENDS_FIELD,
  endsText,
  FROM_BROKER_FIELD,
  LISTING_FIELD,
  type ListedBroker,
} from '../protocol/frame/broker-listing.ts'
import type { CommandParts, RemotingCommand } from '../protocol/frame/remoting-command.ts'
import { RequestCode } from '../protocol/frame/request-code.ts'
import { ResponseCode } from '../protocol/frame/response-code.ts'
import type { RemotingConnection } from './remoting-connection.ts'

const BROKERS_MAX = 10_000

/** Requests whose responses have addresses of brokers. */
const LISTING_CODES: ReadonlySet<number> = new Set([
  RequestCode.GET_ROUTEINFO_BY_TOPIC,
  RequestCode.GET_BROKER_CLUSTER_INFO,
  RequestCode.REGISTER_BROKER,
])

/** The broker in whose process a client runs. */
export interface LocalBroker {
  /** The broker's own direct address. Undefined if it reaches itself at the address that clients get. */
  readonly own?: ListedBroker | undefined
}

/**
 * Maps the client addresses of brokers to direct ones that bypass a port mapping. Brokers and tools still identify each
 * broker by its client address: only the connection goes elsewhere.
 */
export class DirectAddresses {
  readonly #localBroker: LocalBroker | undefined
  /** Brokers by client address, oldest first. Stopped ones stay: from here, their address may reach another broker. */
  readonly #byClientAddress = new Map<string, ListedBroker>()
  /** Whether the NameServers send direct addresses. False after a response without them, as from RocketMQ. */
  #getsListing = true

  /** @param home undefined for a tool */
  constructor(home?: LocalBroker) {
    this.#localBroker = home
  }

  /** Returns what the NameServers last reported about the broker with this client address. */
  listed(address: string): ListedBroker | undefined {
    const [listed, own] = [this.#byClientAddress.get(address), this.#localBroker?.own]
    return own?.address === address ? { ...listed, ...own } : listed
  }

  /** Whether to look an address up at the NameServers. Users can name one that was in no route so far. */
  isUnknown(address: string): boolean {
    return this.#getsListing && this.listed(address) === undefined
  }

  /** Returns the addresses at which to try a broker, in order: the direct one, then the one for clients. */
  addressesToTry(address: string): readonly [string, string?] {
    const direct = this.listed(address)?.direct ?? address
    // Use no fallback if an address is loopback, which reaches a different broker in each container.
    const isOnly = direct === address || [address, direct].some((each) => isLoopback(endpointOf(each).host))
    return isOnly ? [direct] : [direct, address]
  }

  responseListsBrokers(code: number): boolean {
    return LISTING_CODES.has(code)
  }

  /**
   * Sends a request, and records the direct addresses in its response.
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
      [ENDS_FIELD]: endsText(`${local.host}:${local.port}`, remote),
      ...(this.#localBroker && { [FROM_BROKER_FIELD]: 'true' }),
    }
    const response = await connection.invoke({ ...command, extFields }, timeoutMs)
    const listing = response.extFields[LISTING_FIELD]
    if (response.code === ResponseCode.SUCCESS) this.#getsListing = listing !== undefined
    if (listing !== undefined) for (const broker of decodeListing(listing)) this.#recordBroker(broker)
    return response
  }

  #recordBroker(broker: ListedBroker): void {
    // Keep the known direct address of the same process: a more distant NameServer may not report it.
    const before = this.#byClientAddress.get(broker.address)
    const direct = broker.direct ?? (before?.startId === broker.startId ? before?.direct : undefined)
    setNewest(this.#byClientAddress, broker.address, { ...broker, direct }, BROKERS_MAX)
  }
}
