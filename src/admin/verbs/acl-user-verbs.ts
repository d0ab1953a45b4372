import { firstFew } from '../../base/written/first-few.ts'
import { ClientError } from '../../client/client-error.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { fastJsonBytes } from '../../protocol/json/fastjson-writer.ts'
import { listOfAll } from '../cluster/ask-all.ts'
import type { BrokerAddress } from '../cluster/cluster.ts'
import { objectsOf } from '../cluster-file/acl-file.ts'
import { deletion } from '../deletion.ts'
import { oneOf, optionalOneOf, required, text } from '../option.ts'
import { namesOf } from '../output/rows.ts'
import { givenPassword, typedPassword } from '../password.ts'
import { changeUsers } from '../users/change-users.ts'
import { nothingRemoved } from '../users/repeated-change.ts'
import type { UserServerChoice } from '../users/user-servers.ts'
import { done, type Output, table, type Verb, type VerbContext, verb } from '../verb.ts'
import { brokerFlags, serverOptions } from './acl-common.ts'
import { brokerOptions } from './selection.ts'

const userTypes = ['Normal', 'Super'] as const
const userStatuses = ['enable', 'disable'] as const

const usernameOption = required('name', 'name of the user, which is its access key')
const passwordFileOption = text('file', 'read the secret key from this file, or with - from standard input')

const createUser = verb('acl', 'create-user', {
  about: 'create a user (ACL 2.0)',
  options: {
    username: usernameOption,
    password: text('password', 'secret key of the user. Without it, a terminal asks for it'),
    passwordFile: passwordFileOption,
    type: oneOf('Normal', userTypes, 'a Super user may do everything'),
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
    required: { password: 'secret key of the user' },
    present: { words: 'acl users' },
  },
  mcp: { about: 'Creates a user. Its password stays in this conversation.' },
  async run(context, input) {
    const password = (await givenPassword(context, input)) ?? (await typedPassword(context))
    if (password === undefined)
      throw new ClientError('invalidParameter', 'Missing password: give --password-file or --password.')
    const user = { password, userType: input.type, username: input.username }
    return putUserOnAllServers(context, input, RequestCode.AUTH_CREATE_USER, fastJsonBytes(user))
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
    if ((password ?? input.type ?? input.status) === undefined)
      throw new ClientError('invalidParameter', 'Nothing to change: give a new password, type or status.')
    const user = {
      username: input.username,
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
            ...(fields.flag('isHashed', false) && { isHashed: true }),
          }
        })
      },
    )
    const hashed = firstFew(items.flatMap(({ isHashed, user }) => (isHashed && user ? [user] : []))).join(
      ', ',
    )
    const note = hashed
      ? `These users have only password hashes, so only Kafka clients can use them: ${hashed}.`
      : undefined
    return { ...table(items, ['broker', 'user', 'type', 'status'], note), failure }
  },
})

async function putUserOnAllServers(
  context: VerbContext,
  input: UserServerChoice & { readonly username: string },
  code: number,
  body: Buffer,
): Promise<Output> {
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
