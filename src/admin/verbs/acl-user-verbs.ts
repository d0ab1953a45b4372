import { parseAction } from '../../auth/policy.ts'
import { parseResourcePattern } from '../../auth/resource.ts'
import { isBuiltInRole, parseRoleName, ROLE_PREFIX } from '../../auth/roles.ts'
import { expandVhost } from '../../auth/vhost-policies.ts'
import { firstFew } from '../../base/written/first-few.ts'
import { ClientError } from '../../client/client-error.ts'
import { HAS_ROLES, RequestCode } from '../../protocol/frame/request-code.ts'
import type { FastJsonObject } from '../../protocol/json/fastjson.ts'
import { fastJsonBytes } from '../../protocol/json/fastjson-writer.ts'
import { listOfAll } from '../cluster/ask-all.ts'
import type { BrokerAddress } from '../cluster/cluster.ts'
import { objectsOf } from '../cluster-file/acl-file.ts'
import { deletion } from '../deletion.ts'
import { flag, listOption, oneOf, optionalOneOf, required, splitCommaList, text } from '../option.ts'
import { namesOf } from '../output/rows.ts'
import { givenPassword, typedPassword } from '../password.ts'
import { changeUsers } from '../users/change-users.ts'
import { nothingRemoved } from '../users/repeated-change.ts'
import type { UserServerChoice } from '../users/user-servers.ts'
import { type Done, done, table, type Verb, type VerbContext, verb } from '../verb.ts'
import { brokerFlags, serverOptions } from './acl-common.ts'
import { putRights } from './acl-rights-verbs.ts'
import type { AclGrantInput } from './replaced-policies.ts'
import { brokerOptions } from './selection.ts'

const userTypes = ['Normal', 'Super'] as const
const userStatuses = ['enable', 'disable'] as const

const usernameOption = required('name', 'name of the user, which is its access key')
const passwordFileOption = text('file', 'read the secret key from this file, or with - from standard input')

const rolesOption = listOption(
  ',',
  'roles',
  'all roles of the user, such as admin, viewer or your own, joined by commas',
)
const externalOption = flag('the user has no password, and logs in with a token or a certificate')

const createUser = verb('acl', 'create-user', {
  about: 'create a user (ACL 2.0)',
  options: {
    username: usernameOption,
    password: text('password', 'secret key of the user. Without it, a terminal asks for it'),
    passwordFile: passwordFileOption,
    type: oneOf('Normal', userTypes, 'a Super user may do everything'),
    roles: rolesOption,
    external: externalOption,
    allow: text('actions', 'also allow these actions, such as Pub,Sub, as acl grant does'),
    on: text('resources', 'the resources for these actions, such as Topic:orders,Group:billing'),
    ...serverOptions,
  },
  positional: ['username'],
  mqadmin: {
    name: 'createUser',
    flags: { ...brokerFlags, 'u,username': 'username', 'p,password': 'password', 't,userType': 'type' },
  },
  api: {
    changes: true,
    record: 'ChangedUser',
    without: ['passwordFile'],
    present: { words: 'acl users' },
  },
  mcp: { about: 'Creates a user. Its password stays in this conversation.' },
  async run(context, input) {
    const grant = grantOf(input)
    const given = await givenPassword(context, input)
    const password = given ?? (input.external ? undefined : await typedPassword(context))
    if (password === undefined && !input.external)
      throw new ClientError('invalidParameter', 'Missing password: give one, or make the user external.')
    const user = {
      password,
      userType: input.type,
      username: input.username,
      ...(await identityOf(context, input)),
    }
    const output = await putUserOnAllServers(
      context,
      input,
      RequestCode.AUTH_CREATE_USER,
      fastJsonBytes(user),
    )
    if (!grant) return output
    const granted = await putRights(context, { ...input, ...grant }, RequestCode.AUTH_CREATE_ACL)
    return { ...output, text: [output.text, granted.text].flat() }
  },
})

const updateUser = verb('acl', 'update-user', {
  about: 'change a user; options you omit keep their value',
  options: {
    username: usernameOption,
    password: text('password', 'secret key of the user'),
    passwordFile: passwordFileOption,
    type: optionalOneOf(userTypes, 'a Super user may do everything'),
    status: optionalOneOf(userStatuses, 'requests of a disabled user are refused'),
    roles: rolesOption,
    clearRoles: flag('remove all roles of the user'),
    external: externalOption,
    ...serverOptions,
  },
  positional: ['username'],
  mqadmin: {
    name: 'updateUser',
    flags: {
      ...brokerFlags,
      'u,username': 'username',
      'p,password': 'password',
      't,userType': 'type',
      's,userStatus': 'status',
    },
  },
  api: {
    changes: true,
    record: 'ChangedUser',
    without: ['passwordFile'],
    does: 'change a user',
    present: { words: 'acl users' },
  },
  mcp: { about: 'Enables or disables a user, or changes its type or password.' },
  async run(context, input) {
    const password = await givenPassword(context, input)
    const identity = await identityOf(context, input)
    if ((password ?? input.type ?? input.status) === undefined && Object.keys(identity).length === 0)
      throw new ClientError(
        'invalidParameter',
        'Nothing to change: give a new password, type, status or roles.',
      )
    const user = {
      username: input.username,
      ...identity,
      ...(password !== undefined && { password }),
      ...(input.type !== undefined && { userType: input.type }),
      ...(input.status !== undefined && { userStatus: input.status }),
    }
    const output = await putUserOnAllServers(
      context,
      input,
      RequestCode.AUTH_UPDATE_USER,
      fastJsonBytes(user),
    )
    if (input.type === 'Normal' || input.status === 'disable') warnIfOwnUser(context, input.username)
    return output
  },
})

const deleteUser = deletion('acl', 'delete-user', {
  about: 'delete a user and its permissions',
  options: { username: usernameOption, ...serverOptions },
  positional: ['username'],
  destroys: (input) => input.username,
  effect: (input) => `This deletes user ${input.username} and its permissions.`,
  mqadmin: { name: 'deleteUser', flags: { ...brokerFlags, 'u,username': 'username' } },
  api: { changes: true, record: 'ChangedUser', present: { words: 'acl users' } },
  mcp: { about: 'Deletes a user and its permissions.' },
  async run(context, input) {
    const { cluster } = context
    const fields = { username: input.username }
    const lacking: BrokerAddress[] = []
    const { brokers, names } = await changeUsers(context, input, {
      ...fields,
      isRemoval: true,
      async applyTo(server, _, servers) {
        const { body } = await cluster.broker(server.address, RequestCode.AUTH_GET_USER, fields)
        const exists = body.length > 0 || (await servers.isDisputedAt(server, input.username))
        // Delete even if the user does not exist, because the server may still have its permissions.
        await cluster.broker(server.address, RequestCode.AUTH_DELETE_USER, fields)
        if (!exists) lacking.push(server)
        return exists
      },
    })
    if (names === '')
      return nothingRemoved(cluster, input, `User ${input.username} does not exist on ${namesOf(lacking)}.`)
    if (lacking.length > 0) context.warn(`only ${names} had this user`)
    warnIfOwnUser(context, input.username)
    return done(`Deleted user ${input.username} on ${names}.`, { brokers })
  },
})

const users = verb('acl', 'users', {
  about: 'list the users of each broker',
  empty: 'No users match.',
  options: {
    filter: text('text', 'only users whose name contains this'),
    username: text('name', 'only this user'),
    ...brokerOptions,
  },
  mqadmin: [
    { name: 'listUser', flags: { ...brokerFlags, 'f,filter': 'filter' } },
    { name: 'getUser', flags: { ...brokerFlags, 'u,username': 'username' } },
  ],
  api: { changes: false, rows: 'User' },
  mcp: { about: 'The users of each broker, without their secrets.', paging: 'skip' },
  async run(context, input) {
    const { cluster } = context
    const { items, failure } = await listOfAll(
      context,
      await cluster.masters(input),
      async ({ address, brokerName }) => {
        const { body } =
          input.username === undefined
            ? await cluster.broker(address, RequestCode.AUTH_LIST_USER, { filter: input.filter })
            : await cluster.broker(address, RequestCode.AUTH_GET_USER, { username: input.username })
        return objectsOf(body, 'users').map((fields) => {
          const [name, type, status] = ['username', 'userType', 'userStatus'].map((each) =>
            fields.text(each, ''),
          )
          return {
            broker: brokerName,
            user: name,
            type,
            status,
            ...(fields.has('roles') && { roles: fields.texts('roles').join() }),
            ...(fields.flag('isExternal', false) && { isExternal: true }),
            ...(fields.flag('isHashed', false) && { isHashed: true }),
          }
        })
      },
    )
    const hashed = firstFew(items.flatMap(({ isHashed, user }) => (isHashed && user ? [user] : []))).join(
      ', ',
    )
    const note = hashed
      ? `These users have only password hashes, so RocketMQ clients cannot use them: ${hashed}.`
      : undefined
    const optional = ['roles', 'isExternal'].filter((column) => items.some((item) => column in item))
    return { ...table(items, ['broker', 'user', 'type', 'status', ...optional], note), failure }
  },
})

/** Checks `--allow` and `--on` before the user is created, so that a typo leaves nothing behind. */
function grantOf(input: {
  readonly username: string
  readonly allow: string | undefined
  readonly on: string | undefined
}): Omit<AclGrantInput, keyof UserServerChoice> | undefined {
  const { allow: actions, on: resources, username } = input
  if (actions === undefined && resources === undefined) return undefined
  if (!actions || !resources)
    throw new ClientError('invalidParameter', 'Give both the actions to allow and the resources for them.')
  for (const action of splitCommaList(actions)) parseAction(action)
  for (const resource of splitCommaList(resources).flatMap(expandVhost)) parseResourcePattern(resource)
  return { subject: `User:${username}`, actions, resources, decision: 'Allow', sourceIps: undefined }
}

/** Returns the fields for roles and external users, and warns of roles that give nothing. */
async function identityOf(
  { cluster, warn }: VerbContext,
  input: { readonly roles: string | undefined; readonly external: boolean; readonly clearRoles?: boolean },
): Promise<FastJsonObject> {
  if (input.clearRoles && input.roles)
    throw new ClientError('invalidParameter', 'Give only one of --roles and --clear-roles.')
  const roles = input.clearRoles ? [] : input.roles && splitCommaList(input.roles).map(parseRoleName)
  if (!roles && !input.external) return {}
  const { address } = await cluster.firstMaster({})
  const { body, extFields } = await cluster.broker(address, RequestCode.AUTH_LIST_ACL, {
    subjectFilter: ROLE_PREFIX,
  })
  // Older servers would confirm the request, and ignore these fields.
  if (extFields[HAS_ROLES] === undefined)
    throw new ClientError(
      'notSupported',
      'Roles and external users need TernMQ 0.13.0 or newer on all servers.',
    )
  const known = objectsOf(body, 'rights').map((acl) => acl.text('subject', ''))
  for (const role of roles || [])
    if (!isBuiltInRole(role) && !known.includes(ROLE_PREFIX + role))
      warn(`the role ${role} has no policies yet. Add them with ternmq acl grant ${ROLE_PREFIX}${role}`)
  return { ...(roles && { roles }), ...(input.external && { isExternal: true }) }
}

async function putUserOnAllServers(
  context: VerbContext,
  input: UserServerChoice & { readonly username: string },
  code: number,
  body: Buffer,
): Promise<Done> {
  const { username } = input
  const { brokers, names } = await changeUsers(context, input, {
    username,
    async applyTo({ address }) {
      await context.cluster.broker(address, code, { username }, body)
      return true
    },
  })
  if (names === '') return done(`User ${username} exists already. Nothing was changed.`, { brokers })
  return done(
    `${code === RequestCode.AUTH_CREATE_USER ? 'Created' : 'Changed'} user ${username} on ${names}.`,
    { brokers },
  )
}

function warnIfOwnUser({ user, warn }: VerbContext, username: string): void {
  if (user === username)
    warn(
      `${user} is your own user. If no super user is left, restart the brokers with a new name in initAuthenticationUser`,
    )
}

/** Verbs for users. */
export const aclUserVerbs: readonly Verb[] = [createUser, updateUser, deleteUser, users]
