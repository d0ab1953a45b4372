import type { ListedClient } from '../../../protocol/model/listed-client.ts'
import { usesOf } from '../model/listing.ts'
import { tableOf, type Value } from '../model/types/table.ts'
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
  for (const { host, inputs, parts, peer, permit, terms } of sessions) {
    const { clock } = parts.broker.host
    const { connection_name: name, platform, product, version } = tableOf(terms.properties)
    const library = `${truncatedText(platform)} ${truncatedText(product)}`
    const row = {
      client: `${truncatedText(name) || permit.login.name}@${peer.address}`,
      group: '',
      address: peer.address,
      language: LANGUAGES.find(([pattern]) => pattern.test(library))?.[1] ?? 'OTHER',
      version: truncatedText(version),
      protocol: 'amqp',
      ...{ user: permit.login.name, vhost: host.name, library: truncatedText(product) },
      heartbeatMs: Math.round(clock.nowMs() - clock.monoMs() + peer.lastActiveMs),
    }
    const channels = [...inputs.values()].map(({ channel }) => channel)
    const consumes = channels.some(({ consuming }) => consuming)
    const targets = channels.flatMap(({ lastExchange: exchange, lastKey }) => {
      if (exchange === undefined) return []
      return exchange === ''
        ? ({ kind: 'queue', name: lastKey } as const)
        : ({ kind: 'exchange', name: exchange } as const)
    })
    const queues = channels
      .flatMap(({ consuming }) => [...(consuming?.consumers.values() ?? [])])
      .map(({ queue }) => ({ kind: 'queue', name: queue.name }) as const)
    if (!consumes || targets.length > 0) yield { ...row, kind: 'producer', uses: usesOf(host.name, targets) }
    if (consumes) yield { ...row, kind: 'consumer', uses: usesOf(host.name, queues) }
  }
}

/** Truncates a client-supplied property, because the admin list of all clients must fit into one frame. */
function truncatedText(value: Value | undefined): string {
  return typeof value === 'string' ? value.slice(0, 255) : ''
}
