import { fullPermission } from '../../../../../auth/vhost-grants.ts'
import { MqError } from '../../../../../base/errors.ts'
import type { HttpResponse } from '../../../../../base/http-server.ts'
import { rabbitNodeNameOf } from '../../../../../broker/admin/reports/node-figures.ts'
import { amqpModel } from '../../../model/amqp-model.ts'
import type { VhostSettings } from '../../../model/types/definitions.ts'
import type { Table } from '../../../model/types/table.ts'
import type { VirtualHost } from '../../../model/virtual-host.ts'
import {
  readVhostSettings,
  storableSettings,
  VHOST_SETTING_DEFAULTS,
  vhostJson,
} from '../items/topology-json.ts'
import type { ApiRequest } from './api-request.ts'
import { itemResponse, list } from './listing.ts'
import { otherGroups, queryGroup } from './other-groups.ts'
import { ApiError, createdResponse, NO_CONTENT } from './responses.ts'
import { type Route, route, servedByAnyGroup } from './route.ts'
import { backlogJson, backlogOf } from './statistics.ts'

type Limits = VhostSettings['limits']

const anyGroupRoutes = [
  route('PUT vhosts/:vhost', 'administrator', async (call) => {
    const { broker, login, users } = call
    const [name, fields] = [call.name('vhost'), call.fields()]
    const group = fields.optionalText('broker')
    const given = storableSettings(broker, readVhostSettings(fields), (what) =>
      call.logIgnored(`the field ${what}`),
    )
    const settings = { ...(group === undefined && VHOST_SETTING_DEFAULTS), ...given }
    const isNew = await broker.feature(amqpModel).vhostDirectory.put(name, () => settings, group)
    if (isNew && !login.mayEnter(name) && login.user?.token?.hasExternalUser !== false)
      users.setPermission(login.name, fullPermission(name))
    await users.commit('live')
    return createdResponse(isNew)
  }),
  route('DELETE vhosts/:vhost', 'administrator', async ({ broker, vhostName }) => {
    if (broker.feature(amqpModel).vhostDirectory.settingsOf(vhostName)?.isProtected)
      throw new ApiError(412, 'precondition_failed', `vhost ${vhostName} is protected from deletion`)
    await broker.feature(amqpModel).vhostDirectory.delete(vhostName)
    return NO_CONTENT
  }),
  ...['POST', 'DELETE'].map((method) =>
    route(`${method} vhosts/:vhost/deletion/protection`, 'administrator', async ({ broker, vhostName }) => {
      await broker
        .feature(amqpModel)
        .vhostDirectory.put(vhostName, () => ({ isProtected: method === 'POST' }))
      return NO_CONTENT
    }),
  ),
  route('GET vhost-limits/:vhost?', 'management', (call) => {
    const { vhostDirectory } = call.broker.feature(amqpModel)
    const names = call.names.has('vhost') ? [call.vhostName] : vhostDirectory.names()
    const rows = names.map((vhost) => ({ vhost, value: vhostDirectory.settingsOf(vhost)?.limits ?? {} }))
    return list(
      call,
      rows.filter(({ value, vhost }) => call.mayMonitor(vhost) && Object.keys(value).length > 0),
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
    const own = await Promise.all(call.monitoredVhosts.map((host) => rowOf(call, host)))
    const others = await Promise.all(otherGroups(call).map((group) => rowsOfGroup(call, group)))
    return list(call, [own, ...others].flat())
  }),
  route('GET vhosts/:vhost', 'administrator', async (call) =>
    itemResponse(call, await rowOf(call, call.host)),
  ),
  ...anyGroupRoutes.map(servedByAnyGroup),
]

async function editLimits(
  { broker, vhostName }: ApiRequest,
  edit: (before: Limits) => Limits,
): Promise<HttpResponse> {
  await broker.feature(amqpModel).vhostDirectory.put(vhostName, ({ limits }) => ({ limits: edit(limits) }))
  return NO_CONTENT
}

/** Lists another group's virtual hosts. If the group is down, they have the state `nodedown` and no counts. */
async function rowsOfGroup(call: ApiRequest, group: string): Promise<Table[]> {
  try {
    return await queryGroup(call, group)
  } catch (error) {
    if (!(error instanceof MqError)) throw error
    const { vhostDirectory } = call.broker.feature(amqpModel)
    return [...(vhostDirectory.namesByOtherGroup().get(group) ?? [])].flatMap((name) => {
      const settings = call.mayMonitor(name) && vhostDirectory.settingsOf(name)
      return settings
        ? { ...vhostJson({ name, settings }), cluster_state: { [rabbitNodeNameOf(group)]: 'nodedown' } }
        : []
    })
  }
}

async function rowOf({ broker, node }: ApiRequest, host: VirtualHost): Promise<Table> {
  return {
    ...vhostJson(host),
    tracing: host.settings.isTraced ?? false,
    protected_from_deletion: host.settings.isProtected ?? false,
    cluster_state: { [node]: 'running' },
    ...backlogJson(await backlogOf(broker, [host])),
  }
}
