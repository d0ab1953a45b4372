import type { VhostLogin } from '../../../../access/vhost-login.ts'
import { hasDeny, type Policies } from '../../../../auth/policy.ts'
import { GUEST } from '../../../../auth/vhost-accounts.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { NOTHING } from '../../../../broker/queues/model/receiver.ts'
import { PropertyName } from '../../../../protocol/message/message-properties.ts'
import { earlierRoutesOf, MOVED_HEADER } from '../formats/jms-deaths.ts'
import { DEFAULT_VHOST, TOPIC_EXCHANGE } from '../types/definitions.ts'
import { isList, isTable } from '../types/table.ts'
import type { DenialTest } from '../types/vhost-extension.ts'
import type { VhostParts } from '../vhost-state.ts'

export type MessageTest = (message: QueueMessage) => boolean

type OriginTest = (exchange: unknown, key: unknown) => boolean

/** Keeps messages from a user who may read their queue, but has a Deny for the exchange or topic that they came from. */
export class ReadFilter {
  readonly #parts: Pick<VhostParts, 'extension' | 'formats'>
  readonly #vhost: string
  /** The inputs from which `#test` was made. */
  #policies: Policies | undefined
  #deniesKey: DenialTest | undefined
  #login: VhostLogin | undefined
  #test: MessageTest | undefined

  constructor(parts: Pick<VhostParts, 'extension' | 'formats'>, vhost: string) {
    this.#parts = parts
    this.#vhost = vhost
  }

  /** Returns the test of whether the user may get a message. Undefined if it may get all. */
  testFor(login: VhostLogin): MessageTest | undefined {
    const { user } = login
    // The connection of an ended login stays open until its next check.
    if (!user) return NOTHING
    if (user.isSuper || user === GUEST) return undefined
    const { policies } = user
    const deniesKey =
      this.#vhost === DEFAULT_VHOST ? this.#parts.extension()?.denialTestFor(login, 'read') : undefined
    if (policies === this.#policies && deniesKey === this.#deniesKey && login === this.#login)
      return this.#test
    const deniesExchanges =
      policies !== undefined && hasDeny(policies, 'Exchange', ['Sub'], login.caller.source.ip)
    const isDenied: OriginTest = (name, key) =>
      (name === TOPIC_EXCHANGE && deniesKey?.(String(key)) === true) ||
      (deniesExchanges &&
        name !== '' &&
        login.byPolicy('read', { kind: 'exchange', vhost: this.#vhost, name: String(name) }) === false)
    this.#policies = policies
    this.#deniesKey = deniesKey
    this.#login = login
    this.#test = deniesKey || deniesExchanges ? (message) => !this.#hasOrigin(message, isDenied) : undefined
    return this.#test
  }

  /**
   * A dead letter or a moved message has another exchange and key, and its earlier ones in a header. A record whose tag
   * does not fit into a key has only its topic there, and the tag in a header.
   */
  #hasOrigin(message: QueueMessage, isDenied: OriginTest): boolean {
    const headers = this.#parts.formats.of(message.format).headersOf(message)
    const { 'x-death': deaths, [MOVED_HEADER]: moves, [PropertyName.TAGS]: tag } = headers
    const matches: OriginTest = (exchange, key) =>
      isDenied(exchange, key) ||
      (typeof tag === 'string' && !String(key).includes('.') && isDenied(exchange, `${String(key)}.${tag}`))
    if ([message.key, ...message.moreKeys].some((key) => matches(message.exchange, key))) return true
    if (earlierRoutesOf(moves).some(([exchange, key]) => matches(exchange, key))) return true
    return (
      isList(deaths) &&
      deaths
        .filter(isTable)
        .some(
          ({ exchange, 'routing-keys': keys }) => isList(keys) && keys.some((key) => matches(exchange, key)),
        )
    )
  }
}
