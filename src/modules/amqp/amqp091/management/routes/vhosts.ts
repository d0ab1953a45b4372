import { fullPermission } from '../../../../../auth/host-grants.ts'
import { MqError } from '../../../../../base/errors.ts'
import type { HttpResponse } from '../../../../../base/http-server.ts'
import { nodeOf } from '../../../../../broker/admin/reports/node-figures.ts'
import { amqpModel } from '../../../model/amqp-model.ts'
import type { HostSettings } from '../../../model/types/definitions.ts'
import type { Table } from '../../../model/types/table.ts'
import type { VirtualHost } from '../../../model/virtual-host.ts'
import { hostJson, OMITTED_HOST_SETTINGS, readHost, storable } from '../items/topology-json.ts'
import type { Call } from './call.ts'
import { list, one } from './listing.ts'
import { otherGroups, partOf } from './other-groups.ts'
import { ApiError, created, NO_CONTENT } from './responses.ts'
import { type Route, route, shared } from './route.ts'
import { backlogJson, backlogOf } from './statistics.ts'

type Limits = HostSettings['limits']

const sharedRoutes = [
  route('PUT vhosts/:vhost', 'administrator', async (call) => {
    const { broker, login, users } = call
    const [name, fields] = [call.name('vhost'), call.fields()]
    const group = fields.optionalText('broker')
    const given = storable(broker, readHost(fields), (what) => call.ignore(`the field ${what}`))
    const settings = { ...(group === undefined && OMITTED_HOST_SETTINGS), ...given }
    const isNew = await broker.feature(amqpModel).hostDirectory.put(name, () => settings, group)
    if (isNew && !login.mayEnter(name)) users.permit(login.name, fullPermission(name))
    await users.commit('live')
    return created(isNew)
  }),
  route('DELETE vhosts/:vhost', 'administrator', async ({ broker, hostName }) => {
    if (broker.feature(amqpModel).hostDirectory.settingsOf(hostName)?.isProtected)
      throw new ApiError(412, 'precondition_failed', `vhost ${hostName} is protected from deletion`)
    await broker.feature(amqpModel).hostDirectory.delete(hostName)
    return NO_CONTENT
  }),
  ...['POST', 'DELETE'].map((method) =>
    route(`${method} vhosts/:vhost/deletion/protection`, 'administrator', async ({ broker, hostName }) => {
      await broker.feature(amqpModel).hostDirectory.put(hostName, () => ({ isProtected: method === 'POST' }))
      return NO_CONTENT
    }),
  ),
  route('GET vhost-limits/:vhost?', 'management', (call) => {
    const { hostDirectory } = call.broker.feature(amqpModel)
    const names = call.names.has('vhost') ? [call.hostName] : hostDirectory.names()
    const rows = names.map((vhost) => ({ vhost, value: hostDirectory.settingsOf(vhost)?.limits ?? {} }))
    return list(
      call,
      rows.filter(({ value, vhost }) => call.monitors(vhost) && Object.keys(value).length > 0),
    )
  }),
  route('PUT vhost-limits/:vhost/:limit', 'administrator', (call) =>
    editLimits(call, (limits) => ({ ...limits, [call.name('limit')]: call.fields().integer('value') })),
  ),
  route('DELETE vhost-limits/:vhost/:limit', 'administrator', (call) =>
    editLimits(call, ({ [call.name('limit')]: _deleted, ...limits }) => limits),
  ),
]

export const vhostRoutes: readonly Route[] = [
  route('GET vhosts', 'management', async (call) => {
    const own = await Promise.all(call.monitoredHosts.map((host) => rowOf(call, host)))
    const others = await Promise.all(otherGroups(call).map((group) => rowsOfGroup(call, group)))
    return list(call, [own, ...others].flat())
  }),
  route('GET vhosts/:vhost', 'administrator', async (call) => one(call, await rowOf(call, call.host))),
  ...sharedRoutes.map(shared),
]

async function editLimits(
  { broker, hostName }: Call,
  edit: (before: Limits) => Limits,
): Promise<HttpResponse> {
  await broker.feature(amqpModel).hostDirectory.put(hostName, ({ limits }) => ({ limits: edit(limits) }))
  return NO_CONTENT
}

/** The hosts of a group that is down have the state `nodedown`, and no figures. */
async function rowsOfGroup(call: Call, group: string): Promise<Table[]> {
  try {
    return await partOf(call, group)
  } catch (error) {
    if (!(error instanceof MqError)) throw error
    const { hostDirectory } = call.broker.feature(amqpModel)
    return [...(hostDirectory.others().get(group) ?? [])].flatMap((name) => {
      const settings = call.monitors(name) && hostDirectory.settingsOf(name)
      return settings
        ? { ...hostJson({ name, settings }), cluster_state: { [nodeOf(group)]: 'nodedown' } }
        : []
    })
  }
}

async function rowOf({ broker, node }: Call, host: VirtualHost): Promise<Table> {
  return {
    ...hostJson(host),
    tracing: host.settings.isTraced ?? false,
    protected_from_deletion: host.settings.isProtected ?? false,
    cluster_state: { [node]: 'running' },
    ...backlogJson(await backlogOf(broker, [host])),
  }
}
