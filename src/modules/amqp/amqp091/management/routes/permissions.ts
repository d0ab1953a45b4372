import { readPermission, readTopicPermission } from '../../../../../auth/host-grants.ts'
import type { HttpResponse } from '../../../../../base/http-server.ts'
import type { Table } from '../../../model/types/table.ts'
import { type PermissionKind, permissionsJson } from '../items/user-json.ts'
import type { Call } from './call.ts'
import { list, one } from './listing.ts'
import { created, found, NO_CONTENT } from './responses.ts'
import { type Route, route, shared } from './route.ts'

export const permissionRoutes: readonly Route[] = [
  ...['', 'vhosts/:vhost/', 'users/:user/'].flatMap((owner) => [
    route(`GET ${owner}permissions`, 'administrator', (call) => list(call, rowsOf(call, 'permissions'))),
    route(`GET ${owner}topic-permissions`, 'administrator', (call) =>
      list(call, rowsOf(call, 'topicPermissions')),
    ),
  ]),
  route('GET permissions/:vhost/:user', 'administrator', (call) =>
    one(call, found(rowsOf(call, 'permissions')[0])),
  ),
  route('GET topic-permissions/:vhost/:user', 'administrator', (call) => {
    const rows = rowsOf(call, 'topicPermissions')
    return list(call, found(rows.length > 0 && rows))
  }),
  route('PUT permissions/:vhost/:user', 'administrator', async (call) => {
    const isNew = call.users.permit(call.name('user'), readPermission(call.name('vhost'), call.fields()))
    await call.users.commit()
    return created(isNew)
  }),
  route('PUT topic-permissions/:vhost/:user', 'administrator', async (call) => {
    const isNew = call.users.permitTopic(
      call.name('user'),
      readTopicPermission(call.name('vhost'), call.fields()),
    )
    await call.users.commit()
    return created(isNew)
  }),
  route('DELETE permissions/:vhost/:user', 'administrator', (call) => revoke(call, 'permissions')),
  route('DELETE topic-permissions/:vhost/:user/:exchange?', 'administrator', (call) =>
    revoke(call, 'topicPermissions'),
  ),
].map(shared)

function rowsOf(call: Call, kind: PermissionKind): Table[] {
  const { names, users } = call
  const vhost = names.has('vhost') ? call.hostName : undefined
  const rows = permissionsJson(names.has('user') ? [found(users.find(call.name('user')))] : users.all(), kind)
  return rows.filter((row) => vhost === undefined || row.vhost === vhost)
}

async function revoke(call: Call, kind: PermissionKind): Promise<HttpResponse> {
  const { hostName, names, users } = call
  const user = found(users.find(call.name('user')))
  const isKept = ({ exchange, vhost }: Table): boolean =>
    vhost !== hostName || exchange !== (names.get('exchange') ?? exchange)
  found(!user[kind].every(isKept))
  users.change(user.name, (grants) => ({ [kind]: grants[kind].filter(isKept) }))
  await users.commit()
  return NO_CONTENT
}
