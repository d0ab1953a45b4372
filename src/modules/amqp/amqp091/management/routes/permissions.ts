import { readPermission, readTopicPermission } from '../../../../../auth/vhost-grants.ts'
import type { HttpResponse } from '../../../../../base/http-server.ts'
import type { Table } from '../../../model/types/table.ts'
import { type PermissionKind, permissionsJson } from '../items/user-json.ts'
import type { ApiRequest } from './api-request.ts'
import { itemResponse, list } from './listing.ts'
import { createdResponse, foundOr404, NO_CONTENT } from './responses.ts'
import { type Route, route, servedByAnyGroup } from './route.ts'

export const permissionRoutes: readonly Route[] = [
  ...['', 'vhosts/:vhost/', 'users/:user/'].flatMap((owner) => [
    route(`GET ${owner}permissions`, 'administrator', (call) => list(call, rowsOf(call, 'permissions'))),
    route(`GET ${owner}topic-permissions`, 'administrator', (call) =>
      list(call, rowsOf(call, 'topicPermissions')),
    ),
  ]),
  route('GET permissions/:vhost/:user', 'administrator', (call) =>
    itemResponse(call, foundOr404(rowsOf(call, 'permissions')[0])),
  ),
  route('GET topic-permissions/:vhost/:user', 'administrator', (call) => {
    const rows = rowsOf(call, 'topicPermissions')
    return list(call, foundOr404(rows.length > 0 && rows))
  }),
  route('PUT permissions/:vhost/:user', 'administrator', async (call) => {
    const isNew = call.users.setPermission(
      call.name('user'),
      readPermission(call.name('vhost'), call.fields()),
    )
    await call.users.commit()
    return createdResponse(isNew)
  }),
  route('PUT topic-permissions/:vhost/:user', 'administrator', async (call) => {
    const isNew = call.users.setTopicPermission(
      call.name('user'),
      readTopicPermission(call.name('vhost'), call.fields()),
    )
    await call.users.commit()
    return createdResponse(isNew)
  }),
  route('DELETE permissions/:vhost/:user', 'administrator', (call) => revoke(call, 'permissions')),
  route('DELETE topic-permissions/:vhost/:user/:exchange?', 'administrator', (call) =>
    revoke(call, 'topicPermissions'),
  ),
].map(servedByAnyGroup)

function rowsOf(call: ApiRequest, kind: PermissionKind): Table[] {
  const { names, users } = call
  const vhost = names.has('vhost') ? call.vhostName : undefined
  const rows = permissionsJson(
    names.has('user') ? [foundOr404(users.find(call.name('user')))] : users.all(),
    kind,
  )
  return rows.filter((row) => vhost === undefined || row.vhost === vhost)
}

async function revoke(call: ApiRequest, kind: PermissionKind): Promise<HttpResponse> {
  const { vhostName, names, users } = call
  const user = foundOr404(users.find(call.name('user')))
  const isKept = ({ exchange, vhost }: Table): boolean =>
    vhost !== vhostName || exchange !== (names.get('exchange') ?? exchange)
  foundOr404(!user[kind].every(isKept))
  users.change(user.name, (grants) => ({ [kind]: grants[kind].filter(isKept) }))
  await users.commit()
  return NO_CONTENT
}
