import { shownKindOf } from '../../protocol/body/client-kind.ts'
import { decodeProducerTable } from '../../protocol/body/producer-connection.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import {
  clientSearch,
  decodeListedClients,
  LIST_IS_CUT,
  type ListedClient,
  useText,
  WITH_LISTED,
} from '../../protocol/model/listed-client.ts'
import { SystemGroup } from '../../protocol/model/names.ts'
import type { BrokerAddress } from '../cluster/cluster.ts'
import { timeCells } from '../output/rows.ts'
import { JsonOnly, type Row } from '../verb.ts'
import { groupReportsAt } from './broker-reports.ts'
import { byName, type FromBroker, maxOf } from './merge.ts'
import { type ReportingCluster, type ReportScope, unlessRefused } from './reporting-cluster.ts'

type ClientScope = ReportScope & { readonly contains?: string | undefined }

/** Builds the client list: one row for each pair of a client and a group that it belongs to. */
export async function clientRows(
  survey: ReportingCluster,
  scope: ClientScope,
): Promise<{ rows: Row[]; isCut: boolean }> {
  const matches = clientSearch(scope.contains)
  let isCut = false
  const parts = await survey.collect(scope, async (broker) => {
    const groups = await groupReportsAt(survey, broker, scope, 'members')
    const consumers = groups.flatMap(({ group, members = [] }) =>
      members.map((member): ListedClient => ({ ...member, kind: 'consumer', group })),
    )
    const others = await otherClientsAt(survey, broker, scope)
    isCut ||= others.isCut
    // The broker has searched the devices by their whole ids, which the list may shorten.
    return [...consumers, ...others.clients].filter((each) => each.protocol === 'mqtt' || matches(each))
  })
  const rows = byName(parts, ({ client, group, kind }) => `${client} ${kind} ${group}`).map(([, placed]) => {
    const [{ report }] = placed as [FromBroker<ListedClient>]
    const { address, client, group, kind, language, library, protocol, uses = [], version } = report
    // Only its coordinator knows the user of a Kafka member.
    const user = placed.find((each) => each.report.user)?.report.user
    return {
      ...{ client, kind, group, address, language, version, protocol, user, library },
      uses: uses.map(useText).join(', ') || undefined,
      useList: new JsonOnly(uses),
      brokers: placed.map(({ broker }) => broker.brokerName).join(', '),
      ...timeCells('lastHeartbeat', maxOf(placed.map((each) => each.report.heartbeatMs)) ?? 0, survey.clock),
    }
  })
  return { rows, isCut }
}

/** Fetches a broker's producers and gateway clients. Empty on RocketMQ 4, or without cluster permission. */
async function otherClientsAt(
  survey: ReportingCluster,
  { address }: BrokerAddress,
  { contains, group: only }: ClientScope,
): Promise<{ clients: ListedClient[]; isCut: boolean }> {
  const response = await unlessRefused(
    survey.broker(address, RequestCode.GET_ALL_PRODUCER_INFO, { [WITH_LISTED]: true, contains }),
  )
  if (!response) return { clients: [], isCut: false }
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
      user: producer.user,
    })),
  )
  const listed = decodeListedClients(response.body).filter(({ group }) => isWanted(group))
  return { clients: [...registered, ...listed], isCut: isWanted('') && LIST_IS_CUT in response.extFields }
}
