import { type Setting, text } from '../../base/setting.ts'
import type { Protocol } from '../../modules/contract/protocol.ts'

export const ALL_PROTOCOLS = 'all'

/** The setting that turns several protocols on. */
export function protocolChoice(list: readonly Protocol[]): Setting<string> {
  const words = list.map(wordOf)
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

/** @param choice a value of `protocolChoice` */
export function isChosen(protocol: Protocol, choice: string): boolean {
  const words = choice.toLowerCase().split(/\s*,\s*/)
  return words.includes(ALL_PROTOCOLS) || words.includes(wordOf(protocol))
}

/** `amqpManagement` is amqp-management. */
function wordOf({ name }: Protocol): string {
  return name.replace(/[A-Z]/g, '-$&').toLowerCase()
}
