import { DESTINATIONS_MAX } from '../../jms/client/sender.ts'
import { Refusal } from '../../jms/model/refusal.ts'
import { type Destination, isTemporary } from '../../model/jms-message/destination.ts'
import { addressOf, destinationOf } from '../codec/addresses.ts'
import { lineOf } from '../codec/headers.ts'
import { type Client, entryBytes } from './parts.ts'

const TEMPORARY = /^\/temp-(queue|topic)\//
/** Matches addresses that can be comma-separated lists. In RabbitMQ's addresses, a comma is part of the name. */
const LIST_ADDRESS = /^(?!\/)|^\/((remote-)?temp-)?(queue|topic)\//

/** Translates the addresses of one connection, which has its own names for its temporary destinations. */
export class AddressBook {
  readonly #client: Client
  readonly #temporary = new Map<string, Destination>()
  /** This connection's own addresses for its temporary destinations, by their global names. */
  readonly #ownAddresses = new Map<string, string>()

  constructor(client: Client) {
    this.#client = client
  }

  isNewTemporaryQueue(address: string): boolean {
    return address.startsWith('/temp-queue/') && !this.#temporary.has(address)
  }

  /** Parses an address, or a comma-separated list. A name without a prefix is a queue, even after a topic. */
  resolve(given: string): Destination[] {
    const list = given.includes('?') && LIST_ADDRESS.test(given) ? this.#withoutOptions(given) : given
    if (!list.includes(',') || !LIST_ADDRESS.test(list)) return [this.#resolveOne(list)]
    const names = list.split(',').flatMap((each) => each.trim() || [])
    if (names.length > DESTINATIONS_MAX)
      throw new Refusal('destination', `a list has at most ${DESTINATIONS_MAX} destinations`)
    return Array.from(new Set(names), (each) => this.#resolveOne(each))
  }

  /** Converts a connection-local temporary address to the one that other connections must use. */
  globalAddressOf(address: string): string {
    return TEMPORARY.test(address) ? addressOf(this.#resolveOne(address)) : address
  }

  lineOf(destination: Destination): string {
    const own = isTemporary(destination) && this.#ownAddresses.get(destination.name)
    return lineOf('destination', own || addressOf(destination))
  }

  /** Strips options such as `?consumer.x=`, as ActiveMQ does. Only its own client would read them. */
  #withoutOptions(address: string): string {
    const at = address.search(/\?(consumer|producer)\.\w+=/)
    if (at < 0) return address
    this.#client.logIgnored('an option in a STOMP destination')
    return address.slice(0, at)
  }

  #resolveOne(address: string): Destination {
    const known = destinationOf(address) ?? this.#temporary.get(address)
    if (known) return known
    if (!TEMPORARY.test(address))
      throw new Refusal(
        'destination',
        `a destination must begin with /queue/, /topic/, /temp-queue/, /temp-topic/, /exchange/ or /amq/queue/, got '${address.slice(0, 255)}'`,
      )
    const created = this.#client.destinations.createTemporary(
      this.isNewTemporaryQueue(address) ? 'tempQueue' : 'tempTopic',
    )
    this.#client.peer.countMemory(2 * entryBytes(address))
    this.#temporary.set(address, created)
    this.#ownAddresses.set(created.name, address)
    return created
  }
}
