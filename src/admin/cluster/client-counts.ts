import { CLIENTS_INFO } from '../../protocol/body/cluster-info.ts'
import { languageText } from '../output/displayed.ts'

/** The number of a broker's clients that have the same protocol and language. */
export interface ClientCount {
  readonly protocol: string
  readonly language: string
  readonly count: number
}

/** Parses client counts from a broker's runtime info, the largest first. RocketMQ reports none. */
export function clientCountsOf(info: ReadonlyMap<string, string>): ClientCount[] {
  return [...info]
    .filter(([name]) => name.startsWith(CLIENTS_INFO))
    .map(([name, count]) => {
      const [protocol = '', language = ''] = name.slice(CLIENTS_INFO.length).split(':')
      return { protocol, language, count: Number(count) }
    })
    .toSorted((one, other) => other.count - one.count)
}

/** Formats client counts as `2 grpc (Go), 1 kafka`. Empty if there are no clients. */
export function clientCountsText(info: ReadonlyMap<string, string>): string {
  return clientCountsOf(info)
    .map(({ count, language, protocol }) => {
      const text = languageText(language)
      return `${count} ${protocol}${text && ` (${text})`}`
    })
    .join(', ')
}
