import { shownKindOf } from '../../protocol/body/client-kind.ts'
import { decodeProducerTable } from '../../protocol/body/producer-connection.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { decodeListedClients, type ListedClient, WITH_LISTED } from '../../protocol/model/listed-client.ts'
import { SystemGroup } from '../../protocol/model/names.ts'
import type { BrokerAddress } from '../cluster/cluster.ts'
import { timeCells } from '../output/rows.ts'
import { JsonOnly, type Row } from '../verb.ts'
import { groupReportsAt } from './broker-reports.ts'
import { byName, type FromBroker, maxOf } from './merge.ts'
import { type ReportingCluster, type ReportScope, unlessRefused } from './reporting-cluster.ts'

/** Builds the client list: one row for each pair of a client and a group that it belongs to. */
export async function clientRows(survey: ReportingCluster, scope: ReportScope): Promise<Row[]> {
  const parts = await survey.collect(scope, async (broker) => {
    const groups = await groupReportsAt(survey, broker, scope, 'members')
    const consumers = groups.flatMap(({ group, members = [] }) =>
      members.map((member): ListedClient => ({ ...member, kind: 'consumer', group })),
    )
    return [...consumers, ...(await otherClientsAt(survey, broker, scope.group))]
  })
  return byName(parts, ({ client, group, kind }) => `${client} ${kind} ${group}`).map(([, placed]) => {
    const [{ report }] = placed as [FromBroker<ListedClient>]
    const { address, client, group, kind, language, library, protocol, user, uses = [], version } = report
    return {
      ...{ client, kind, group, address, language, version, protocol, user, library },
      uses: uses.map(({ kind, name }) => `${kind} ${name}`).join(', ') || undefined,
      useList: new JsonOnly(uses),
      brokers: placed.map(({ broker }) => broker.brokerName).join(', '),
      ...timeCells('lastHeartbeat', maxOf(placed.map((each) => each.report.heartbeatMs)) ?? 0, survey.clock),
    }
  })
}

/** Fetches a broker's producers and gateway clients. Empty on RocketMQ 4, or without cluster permission. */
async function otherClientsAt(
  survey: ReportingCluster,
  { address }: BrokerAddress,
  only: string | undefined,
): Promise<ListedClient[]> {
  const response = await unlessRefused(
    survey.broker(address, RequestCode.GET_ALL_PRODUCER_INFO, { [WITH_LISTED]: true }),
  )
  if (!response) return []
  // Hide the internal producer group, which every RocketMQ client has, even one that only consumes.
  const isWanted = (group: string): boolean =>
    only === undefined ? group !== SystemGroup.CLIENT_INNER_PRODUCER : group === only
  const registered = [...decodeProducerTable(response.body)].flatMap(([group, producers]) =>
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
  return [...registered, ...decodeListedClients(response.body).filter(({ group }) => isWanted(group))]
}
