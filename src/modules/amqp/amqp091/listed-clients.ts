import type { ListedClient } from '../../../protocol/model/listed-client.ts'
import { clientNameOf, usesOf } from '../model/listing.ts'
import type { Value } from '../model/types/table.ts'
import type { OpenSession } from './connection/open-session.ts'

/** Patterns that detect a client's language from its `platform` and `product` properties. */
const LANGUAGES: readonly (readonly [RegExp, string])[] = [
  [/node|javascript/i, 'NODE_JS'],
  [/java/i, 'JAVA'],
  [/python|py-amqp/i, 'PYTHON'],
  [/\.net/i, 'DOTNET'],
  [/golang/i, 'GO'],
  [/rust/i, 'RUST'],
  [/php/i, 'PHP'],
  [/ruby/i, 'RUBY'],
]

/** Lists connections for the admin tools. An unused connection counts as a producer. */
export function* listedClients(sessions: Iterable<OpenSession>): Iterable<ListedClient> {
  for (const session of sessions) {
    const { host, inputs, parts, peer } = session
    const facts = session.facts()
    const { clock } = parts.broker.host
    const { platform, product, version } = facts.clientProperties
    const library = `${truncatedText(platform)} ${truncatedText(product)}`
    const row = {
      client: clientNameOf(facts),
      group: '',
      address: peer.address,
      language: LANGUAGES.find(([pattern]) => pattern.test(library))?.[1] ?? 'OTHER',
      version: truncatedText(version),
      protocol: 'amqp',
      user: facts.user,
      library: truncatedText(product),
      heartbeatMs: Math.round(clock.nowMs() - clock.monoMs() + peer.lastActiveMs),
    }
    const channels = [...inputs.values()].map(({ channel }) => channel)
    const consumes = channels.some(({ consuming }) => consuming)
    const targets = channels.flatMap(({ lastExchange, lastKey }) =>
      lastExchange === undefined ? [] : [[lastExchange, lastKey] as const],
    )
    const queues = channels
      .flatMap(({ consuming }) => [...(consuming?.consumers.values() ?? [])])
      .map(({ queue }) => ['', queue.name] as const)
    if (!consumes || targets.length > 0) yield { ...row, kind: 'producer', uses: usesOf(host.name, targets) }
    if (consumes) yield { ...row, kind: 'consumer', uses: usesOf(host.name, queues) }
  }
}

/** Truncates a client-supplied property, because the admin list of all clients must fit into one frame. */
function truncatedText(value: Value | undefined): string {
  return typeof value === 'string' ? value.slice(0, 255) : ''
}
