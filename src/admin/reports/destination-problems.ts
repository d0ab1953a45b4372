import { RequestCode } from '../../protocol/frame/request-code.ts'
import type { DestinationName, Trouble } from '../../protocol/model/destinations.ts'
import type { BrokerAddress, Cluster } from '../cluster/cluster.ts'
import { countText, spanText } from '../output/rows.ts'
import { ternmqCommand } from '../output/shell-words.ts'
import { masterReportOf } from './master-report.ts'
import type { Problem } from './problem.ts'

/** Fetches the problems of a master's queues, exchanges and sessions. Undefined if the broker has no such report. */
export async function destinationProblemsAt(
  cluster: Cluster,
  broker: BrokerAddress,
  stuckMs: number,
): Promise<Problem[] | undefined> {
  const troubles = await masterReportOf<Trouble[]>(cluster, broker, RequestCode.TERN_REPORT_TROUBLES, {
    stuckMs,
  })
  return troubles?.flatMap((trouble) => problemOf(broker.brokerName, trouble) ?? [])
}

/** Describes a problem for people. Undefined for a kind of a later version. */
export function problemOf(broker: string, trouble: Trouble): Problem | undefined {
  const { addresses = [], at, client, count, isCritical, kind, sinceMs } = trouble
  const { name, vhost } = at
  const severity = isCritical ? 'critical' : 'warning'
  const about = { severity, kind, broker, vhost, client, address: addresses.at(-1), count } as const
  const ofSession = { session: name, command: commandFor(['session', 'show', `--broker=${broker}`], at) }
  switch (kind) {
    case 'stuckConsumer': {
      const who = client === undefined ? 'A client' : `Client ${client}`
      const finding = `${who} of queue ${name} in virtual host ${vhost} ${stuckText(trouble)}`
      return { ...about, queueName: name, finding, command: commandFor(['queue', 'consumers'], at) }
    }
    case 'stuckSession':
      return {
        ...about,
        ...ofSession,
        finding: `MQTT client ${name}${addressText(' at', addresses)} ${stuckText(trouble)}`,
      }
    case 'takeovers': {
      const finding = `MQTT session ${name} was taken over ${count} times in a row, last ${spanText(sinceMs)} ago${addressText(', from', addresses)}. If two devices use this client id, give each its own.`
      return { ...about, ...ofSession, finding }
    }
    case 'unroutable': {
      const finding = `Exchange ${name} in virtual host ${vhost} had no destination for ${countText(count, 'message')}, the last ${spanText(sinceMs)} ago.`
      return { ...about, exchange: name, finding, command: commandFor(['exchange', 'show'], at) }
    }
    default:
      return undefined
  }
}

function addressText(prefix: string, addresses: readonly string[]): string {
  return addresses.length === 0 ? '' : `${prefix} ${addresses.join(' by ')}`
}

function stuckText({ ageMs, backlog = 0, count, sinceMs }: Trouble): string {
  const oldest = ageMs === undefined ? '' : `, the oldest from ${spanText(ageMs)} ago`
  return `has ${countText(count, 'unacknowledged message')}, and has made no progress for ${spanText(sinceMs)}. The backlog is ${countText(backlog, 'message')}${oldest}.`
}

/** Builds a command about a destination. Clients choose the name, so it must not be parsed as a flag. */
export function commandFor(
  words: readonly string[],
  { name, vhost = '/' }: Omit<DestinationName, 'kind'>,
): string {
  const flags = [...(vhost === '/' ? [] : [`--vhost=${vhost}`]), ...(name.startsWith('-') ? ['--'] : [])]
  return ternmqCommand(...words, ...flags, name)
}
