import type { BrokerData } from '../../protocol/body/topic-route-data.ts'
import {
  CONNECTION_ENDS_FIELD,
  encodeListing,
  FROM_BROKER_FIELD,
  LISTING_FIELD,
} from '../../protocol/frame/broker-listing.ts'
import type { Request, Response } from '../../protocol/frame/request.ts'
import type { BrokerMember } from './broker-table.ts'
import { type DirectAddress, isOnSameMachine, isUnmapped } from './direct-address.ts'

interface DirectRoutesParts {
  readonly membersOf: (brokerName: string) => Iterable<BrokerMember>
  /** The port (`namesrvDirectPort`) whose clients get the brokers' internal network addresses. 0 for none. */
  readonly directPort: number
}

/** Decides which clients get the brokers' internal network (direct) addresses (docs/operations/addresses.md). */
export class DirectRoutes {
  readonly #parts: DirectRoutesParts

  constructor(parts: DirectRoutesParts) {
    this.#parts = parts
  }

  /** Adds a header with these brokers' internal addresses to a response, if a TernMQ broker or tool asked for it. */
  withDirectAddresses(request: Request, brokerNames: Iterable<string>, response: Response): Response {
    if (request.optionalText(CONNECTION_ENDS_FIELD) === undefined) return response
    const brokers = [...brokerNames]
      .flatMap((name) => [...this.#parts.membersOf(name)])
      .map(({ address, direct, startId }) => ({
        address,
        direct: this.#usableAddress(request, direct),
        startId,
      }))
    return { ...response, extFields: { ...response.extFields, [LISTING_FIELD]: encodeListing(brokers) } }
  }

  /** Returns a broker's data for a response. At the direct port it has internal addresses, unless a header does. */
  brokerDataFor(request: Request, broker: BrokerData): BrokerData {
    if (!this.#isAtDirectPort(request) || request.optionalText(CONNECTION_ENDS_FIELD) !== undefined)
      return broker
    const members = [...this.#parts.membersOf(broker.brokerName)]
    const addresses = [...broker.brokerAddrs].map(([id, address]) => {
      const direct = members.find((member) => member.address === address)?.direct
      return [id, this.#usableAddress(request, direct) ?? address] as const
    })
    return { ...broker, brokerAddrs: new Map(addresses) }
  }

  #isAtDirectPort({ peer }: Request): boolean {
    return peer.local?.port === this.#parts.directPort
  }

  #usableAddress(request: Request, direct: DirectAddress | undefined): string | undefined {
    if (!direct) return undefined
    if (direct.place === 'machine') return isOnSameMachine(request) ? direct.address : undefined
    const isInside =
      request.boolean(FROM_BROKER_FIELD) ||
      this.#isAtDirectPort(request) ||
      (direct.place === 'network' && isUnmapped(request))
    return isInside ? direct.address : undefined
  }
}
