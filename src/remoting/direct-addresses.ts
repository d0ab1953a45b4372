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
export interface HomeBroker {
  /** Where it reaches itself. Undefined if at the address that clients get. */
  readonly own?: ListedBroker | undefined
}

/**
 * Where a broker or a tool reaches brokers whose address for clients leads through a port mapping. They still know
 * each broker by that address: only the connection goes elsewhere.
 */
export class DirectAddresses {
  readonly #home: HomeBroker | undefined
  /** Brokers that have stopped stay, as their address for clients may lead to another broker from here. Oldest first. */
  readonly #listed = new Map<string, ListedBroker>()
  /** False after a NameServer has left it out, as those of RocketMQ do. */
  #getsListing = true

  /** @param home undefined for a tool */
  constructor(home?: HomeBroker) {
    this.#home = home
  }

  /** What the NameServers have last said about an address. */
  listed(address: string): ListedBroker | undefined {
    const [listed, own] = [this.#listed.get(address), this.#home?.own]
    return own?.address === address ? { ...listed, ...own } : listed
  }

  /** Whether the NameServers could tell more about an address. Users can name one that no route has had. */
  isUnknown(address: string): boolean {
    return this.#getsListing && this.listed(address) === undefined
  }

  /** The addresses to try, in this order. */
  waysTo(address: string): readonly [string, string?] {
    const direct = this.listed(address)?.direct ?? address
    // loopback leads to another broker in each container
    const isOnly = direct === address || [address, direct].some((each) => isLoopback(endpointOf(each).host))
    return isOnly ? [direct] : [direct, address]
  }

  learnsFrom(code: number): boolean {
    return LISTING_CODES.has(code)
  }

  /**
   * Sends a request, and notes the brokers of its response.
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
      ...(this.#home && { [FROM_BROKER_FIELD]: 'true' }),
    }
    const response = await connection.invoke({ ...command, extFields }, timeoutMs)
    const listing = response.extFields[LISTING_FIELD]
    if (response.code === ResponseCode.SUCCESS) this.#getsListing = listing !== undefined
    if (listing !== undefined) for (const broker of decodeListing(listing)) this.#note(broker)
    return response
  }

  #note(broker: ListedBroker): void {
    // another NameServer may be too far away to tell the direct address of the same process
    const before = this.#listed.get(broker.address)
    const direct = broker.direct ?? (before?.startId === broker.startId ? before?.direct : undefined)
    setNewest(this.#listed, broker.address, { ...broker, direct }, BROKERS_MAX)
  }
}
