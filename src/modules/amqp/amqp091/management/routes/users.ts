import { MqError } from '../../../../../base/errors.ts'
import { tagsOf } from '../items/json-input.ts'
import { readCredential, userJson } from '../items/user-json.ts'
import { itemResponse, list } from './listing.ts'
import { createdResponse, foundOr404, NO_CONTENT } from './responses.ts'
import { type Route, route } from './route.ts'

export const userRoutes: readonly Route[] = [
  route('GET whoami', 'management', (call) =>
    itemResponse(call, { name: call.login.name, tags: call.login.tags }),
  ),
  route('GET users', 'administrator', (call) => list(call, call.users.all().map(userJson))),
  route('GET users/without-permissions', 'administrator', (call) => {
    const users = call.users.all().filter(({ permissions }) => permissions.length === 0)
    return list(call, users.map(userJson))
  }),
  route('GET users/:user', 'administrator', (call) =>
    itemResponse(call, userJson(foundOr404(call.users.find(call.name('user'))))),
  ),
  route('PUT users/:user', 'administrator', async (call) => {
    const [fields, { accounts }] = [call.fields(), call.parts]
    if (!('tags' in fields.whole)) throw new MqError('invalidParameter', 'tags_not_present')
    const wasOpen = accounts.hasOnlyGuest
    const isNew = call.users.putUser(call.name('user'), readCredential(fields), tagsOf(fields))
    await call.users.commit()
    if (wasOpen) for (const warning of accounts.warnings()) call.broker.host.log.warn({}, warning)
    return createdResponse(isNew)
  }),
  route('DELETE users/:user', 'administrator', async (call) => {
    await call.users.delete([foundOr404(call.users.find(call.name('user'))).name])
    return NO_CONTENT
  }),
  route('POST users/bulk-delete', 'administrator', async (call) => {
    await call.users.delete(call.fields().texts('users'))
    return NO_CONTENT
  }),
]
