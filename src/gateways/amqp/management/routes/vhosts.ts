import { fullPermission } from '../../../../auth/host-grants.ts'
import type { Table } from '../../../../broker/exchanges/model/table.ts'
import type { VirtualHost } from '../../../../broker/exchanges/virtual-host.ts'
import { hostJson, readHost } from '../items/topology-json.ts'
import type { Call } from './call.ts'
import { list, one } from './listing.ts'
import { created, NO_CONTENT } from './responses.ts'
import { type Route, route } from './route.ts'
import { backlogJson, backlogOf } from './statistics.ts'

export const vhostRoutes: readonly Route[] = [
  route('GET vhosts', 'management', async (call) =>
    list(call, await Promise.all(call.monitoredHosts.map((host) => rowOf(call, host)))),
  ),
  route('GET vhosts/:vhost', 'administrator', async (call) => one(call, await rowOf(call, call.host))),
  route('PUT vhosts/:vhost', 'administrator', async (call) => {
    const { broker, login, users } = call
    const name = call.name('vhost')
    const isNew = broker.hosts.put(name, readHost(call.fields()))
    if (isNew && !login.mayEnter(name)) users.permit(login.name, fullPermission(name))
    await users.commit()
    return created(isNew)
  }),
  route('DELETE vhosts/:vhost', 'administrator', async ({ broker, host }) => {
    await broker.hostDirectory.delete(host.name)
    return NO_CONTENT
  }),
  route('GET vhost-limits/:vhost?', 'management', (call) => {
    const rows = call.monitoredHosts.map(({ name, settings }) => ({ vhost: name, value: settings.limits }))
    return list(
      call,
      rows.filter(({ value }) => Object.keys(value).length > 0),
    )
  }),
  route('PUT vhost-limits/:vhost/:limit', 'administrator', (call) => {
    const { name, settings } = call.host
    call.broker.hosts.put(name, {
      limits: { ...settings.limits, [call.name('limit')]: call.fields().integer('value') },
    })
    return NO_CONTENT
  }),
  route('DELETE vhost-limits/:vhost/:limit', 'administrator', (call) => {
    const { [call.name('limit')]: _deleted, ...limits } = call.host.settings.limits
    call.broker.hosts.put(call.host.name, { limits })
    return NO_CONTENT
  }),
]

async function rowOf({ broker, node }: Call, host: VirtualHost): Promise<Table> {
  return {
    ...hostJson(host),
    tracing: false,
    cluster_state: { [node]: 'running' },
    ...backlogJson(await backlogOf(broker, [host])),
  }
}
