import { shownKindOf } from '../../protocol/body/client-kind.ts'
import { decodeProducerTable } from '../../protocol/body/producer-connection.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { SystemGroup } from '../../protocol/model/names.ts'
import type { BrokerAddress } from '../cluster/cluster.ts'
import { timeCells } from '../output/rows.ts'
import type { Row } from '../verb.ts'
import { groupReportsAt } from './broker-reports.ts'
import { byName, maxOf, type Placed } from './merge.ts'
import { type Scope, type Survey, unlessRefused } from './survey.ts'

/** A client in one of its groups, at one broker. */
interface Membership {
  readonly client: string
  readonly kind: 'producer' | 'consumer'
  readonly group: string
  readonly address: string
  readonly language: string
  readonly version: string | undefined
  readonly protocol: string
  readonly heartbeatMs: number | undefined
}

/** One row for each client and each of its groups. */
export async function clientRows(survey: Survey, scope: Scope): Promise<Row[]> {
  const parts = await survey.collect(scope, async (broker) => {
    const groups = await groupReportsAt(survey, broker, scope, 'members')
    const consumers = groups.flatMap(({ group, members = [] }) =>
      members.map((member): Membership => ({ ...member, kind: 'consumer', group })),
    )
    return [...consumers, ...(await producersAt(survey, broker, scope.group))]
  })
  return byName(parts, ({ client, group, kind }) => `${client} ${kind} ${group}`).map(([, placed]) => {
    const [{ report }] = placed as [Placed<Membership>]
    const { address, client, group, kind, language, protocol, version } = report
    return {
      ...{ client, kind, group, address, language, version, protocol },
      brokers: placed.map(({ broker }) => broker.brokerName).join(', '),
      ...timeCells('lastHeartbeat', maxOf(placed.map((each) => each.report.heartbeatMs)) ?? 0, survey.clock),
    }
  })
}

/** None if the broker does not show them: RocketMQ 4 lacks the request, and it needs a right to the cluster. */
async function producersAt(
  survey: Survey,
  { address }: BrokerAddress,
  only: string | undefined,
): Promise<Membership[]> {
  const response = await unlessRefused(survey.broker(address, RequestCode.GET_ALL_PRODUCER_INFO))
  // each RocketMQ client has the inner producer, also one that only consumes
  const isWanted = (group: string): boolean =>
    only === undefined ? group !== SystemGroup.CLIENT_INNER_PRODUCER : group === only
  return [...(response ? decodeProducerTable(response.body) : [])].flatMap(([group, producers]) =>
    (isWanted(group) ? producers : []).map((producer) => ({
      client: producer.clientId,
      kind: 'producer' as const,
      group,
      address: producer.remoteIP.replace(/^.*\//, ''),
      ...shownKindOf(producer),
      protocol: producer.protocol ?? 'remoting',
      heartbeatMs: producer.lastUpdateTimestamp,
    })),
  )
}
