import { type Setting, text } from '../../base/setting.ts'
import type { Protocol } from '../../modules/contract/protocol.ts'

export const ALL_PROTOCOLS = 'all'

/** Defines the `protocols` setting, which turns several protocols on at once. */
export function protocolChoice(list: readonly Protocol[]): Setting<string> {
  const words = list.map(kebabNameOf)
  const one = `(${[ALL_PROTOCOLS, ...words].join('|')})`
  return text(
    '',
    'protocols to open at their usual ports: all, or a list. The setting of a port overrides it',
    {
      pattern: new RegExp(`^(${one}(\\s*,\\s*${one})*)?$`, 'i'),
      expected: `all, or some of ${words.join(', ')}, joined by commas`,
    },
  )
}

/** Whether `choice`, the value of the `protocols` setting, turns a protocol on. */
export function isProtocolListed(protocol: Protocol, choice: string): boolean {
  const words = choice.toLowerCase().split(/\s*,\s*/)
  return words.includes(ALL_PROTOCOLS) || words.includes(kebabNameOf(protocol))
}

/** Returns a protocol's name in kebab case, such as amqp-management. */
function kebabNameOf({ name }: Protocol): string {
  return name.replace(/[A-Z]/g, '-$&').toLowerCase()
}
