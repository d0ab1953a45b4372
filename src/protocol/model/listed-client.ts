import { JsonFields } from '../json/json-fields.ts'
import { DESTINATION_KINDS, type DestinationName } from './destinations.ts'
import { storedNameSearch } from './written-names.ts'

/** A client in one of its groups: a row of `ternmq client list`. */
export interface ListedClient {
  /** The client's name. Rows of several brokers with the same name, kind and group are one client. */
  readonly client: string
  readonly kind: 'producer' | 'consumer'
  /** The client's group. Empty if it has none. */
  readonly group: string
  readonly address: string
  /** JAVA, GO, NODE_JS, OTHER ... */
  readonly language: string
  readonly version: string | undefined
  readonly protocol: string
  /** When the client was last active, in ms since 1970. */
  readonly heartbeatMs: number | undefined
  readonly user?: string | undefined
  /** The library's name, as the client reports it. */
  readonly library?: string | undefined
  /** Where it sends to or consumes from; at most `USES_MAX`. */
  readonly uses?: readonly DestinationName[] | undefined
  /** Its MQTT session, whose module decides who may see the client. It stays in the broker. */
  readonly session?: string | undefined
}

/** The most destinations that the list names for one client, so that it fits into one frame. */
export const USES_MAX = 5

/** The most MQTT clients that the list has from one broker. A search finds the others. */
export const LISTED_DEVICES_MAX = 1000

/** Header field of GET_ALL_PRODUCER_INFO that also asks for other protocols' clients. A TernMQ extension. */
export const WITH_LISTED = 'withListed'

/** Header field of its response: `true` if the broker has more MQTT clients that match. */
export const LIST_IS_CUT = 'isCut'

/** The words that people read in place of the constants of languages. */
export const LANGUAGE_TEXTS: ReadonlyMap<string, string> = new Map([
  ['OTHER', ''],
  ['NODE_JS', 'Node.js'],
  ['JAVA', 'Java'],
  ['GO', 'Go'],
  ['PYTHON', 'Python'],
  ['RUST', 'Rust'],
  ['RUBY', 'Ruby'],
  ['CPP', 'C++'],
  ['DOTNET', '.NET'],
])

/** Names a destination that a client uses, such as `queue invoices`. */
export function useText({ kind, name }: DestinationName): string {
  return `${kind} ${name}`
}

/** Returns a test of whether any text in a client's row has a text, in any case. */
export function clientSearch(contains = ''): (client: ListedClient) => boolean {
  const [sought, isSoughtGroup] = [contains.toLowerCase(), storedNameSearch('group', contains)]
  const has = (text: string | undefined): boolean => text?.toLowerCase().includes(sought) === true
  return ({ address, client, group, kind, language, library, protocol, session, user, uses = [], version }) =>
    [session ?? client, kind, user, address, protocol, library, version].some(has) ||
    [language, LANGUAGE_TEXTS.get(language), group].some(has) ||
    isSoughtGroup(group) ||
    uses.some((each) => has(useText(each)))
}

/**
 * Reads the gateways' clients from a producer info response. Brokers without the extension return none.
 * @throws MqError badBody
 */
export function decodeListedClients(body: Buffer): ListedClient[] {
  return JsonFields.ofBody(body, 'producer table').objects('listed', (fields) => ({
    client: fields.text('client'),
    kind: fields.word('kind', ['producer', 'consumer'], 'producer'),
    group: fields.text('group'),
    address: fields.text('address'),
    language: fields.text('language'),
    version: fields.text('version', '') || undefined,
    protocol: fields.text('protocol'),
    heartbeatMs: fields.optionalInteger('heartbeatMs'),
    user: fields.optionalText('user') || undefined,
    library: fields.optionalText('library') || undefined,
    uses: fields.objects('uses', (each) => ({
      kind: each.word('kind', DESTINATION_KINDS, 'topic'),
      name: each.text('name'),
      vhost: each.optionalText('vhost'),
    })),
  }))
}
