// RabbitMQ's scopes in a token: `read:vhost/name`, `write:vhost/exchange/key`, `configure:vhost/name` and `tag:name`.
import type { VhostAction } from './vhost-grants.ts'

const SCOPE = /^(configure|write|read):([^/]*)\/([^/]*)(?:\/([^/]*))?$/
const TAG_PREFIX = 'tag:'

/** The literal parts of a pattern, between which `*` matches any text. */
type Pattern = readonly string[]

interface Scope {
  readonly action: string
  readonly vhost: Pattern
  readonly name: Pattern
  readonly key: Pattern
}

/** What the scopes of a token allow in virtual hosts. As in RabbitMQ, a malformed scope allows nothing. */
export class Scopes {
  readonly tags: readonly string[]
  readonly #scopes: readonly Scope[]

  constructor(texts: readonly string[]) {
    this.tags = texts.flatMap((text) => (text.startsWith(TAG_PREFIX) ? text.slice(TAG_PREFIX.length) : []))
    this.#scopes = texts.flatMap((text) => {
      const [, action, vhost = '', name = '', key = '*'] = SCOPE.exec(text) ?? []
      return action ? { action, vhost: patternOf(vhost), name: patternOf(name), key: patternOf(key) } : []
    })
  }

  mayEnter(vhost: string): boolean {
    return this.#scopes.some((scope) => matches(scope.vhost, vhost))
  }

  /** @param key the routing key at a topic exchange. Default: any */
  allows(action: VhostAction, vhost: string, name: string, key?: string): boolean {
    for (const scope of this.#scopes)
      if (
        scope.action === action &&
        matches(scope.vhost, vhost) &&
        matches(scope.name, name) &&
        (key === undefined || matches(scope.key, key))
      )
        return true
    return false
  }
}

/** Decodes `%2F` and similar escapes after splitting, so that `%2A` is a literal star. */
function patternOf(text: string): Pattern {
  const decode = (escapes: string): string => Buffer.from(escapes.replaceAll('%', ''), 'hex').toString()
  return text.split('*').map((part) => part.replace(/(%[\da-f]{2})+/gi, decode))
}

function matches(parts: Pattern, text: string): boolean {
  const first = parts[0] ?? ''
  if (parts.length === 1 || !text.startsWith(first)) return text === first
  let at = first.length
  for (let index = 1; index < parts.length - 1; index++) {
    const part = parts[index] ?? ''
    at = text.indexOf(part, at)
    if (at < 0) return false
    at += part.length
  }
  const last = parts.at(-1) ?? ''
  return text.length - last.length >= at && text.endsWith(last)
}
