import { ReportSlices } from '../../../../broker/admin/reports/report-page.ts'
import type { Broker } from '../../../../broker/broker.ts'
import {
  clientSearch,
  LISTED_DEVICES_MAX,
  type ListedClient,
} from '../../../../protocol/model/listed-client.ts'
import type { Visibility } from '../../../contract/management.ts'

/** Searches the gateways' clients, as far as a sender may see them. @throws MqError busy if the broker stops */
export async function listedClients(
  broker: Broker,
  visibility: Visibility,
  contains = '',
): Promise<{ listed: ListedClient[]; isCut: boolean }> {
  const [slices, matches] = [new ReportSlices(broker), clientSearch(contains)]
  const listed: ListedClient[] = []
  let deviceCount = 0
  for (const { list } of broker.clients.listSources)
    for (const each of list(contains)) {
      if (slices.isDue()) await slices.pause()
      // Search again without the hidden fields, or a match would reveal them.
      const shown = matches(each) && visiblePartOf(each, visibility)
      if (!shown || !matches(shown)) continue
      if (each.session !== undefined && ++deviceCount > LISTED_DEVICES_MAX) break
      listed.push({ ...shown, session: undefined })
    }
  return { listed, isCut: deviceCount > LISTED_DEVICES_MAX }
}

/** Leaves out the clients, users and destinations that the modules hide from a sender. */
function visiblePartOf(client: ListedClient, visibility: Visibility): ListedClient | undefined {
  const { session, user, uses } = client
  if (session !== undefined) return visibility.sees({ kind: 'session', name: session }) ? client : undefined
  if (user === undefined || visibility.seesClientsOf?.(user))
    return { ...client, uses: uses?.filter((each) => visibility.sees(each)) }
  // A client of a virtual host that has chosen no name is named after its user.
  const name = client.client.startsWith(`${user}@`) ? client.address : client.client
  return { ...client, client: name, user: undefined, uses: undefined }
}
