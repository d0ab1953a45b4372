import { ClientError } from '../../client/client-error.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { listOfAll } from '../cluster/ask-all.ts'
import { objectsOf } from '../cluster-file/acl-file.ts'
import { deletion } from '../deletion.ts'
import { oneOf, optionalOneOf, required, text } from '../option.ts'
import { namesOf } from '../output/rows.ts'
import { givenPassword, typedPassword } from '../password.ts'
import { NothingDeletedError, table, type Verb, type VerbContext, verb } from '../verb.ts'
import { brokerFlags, onAll, places } from './acl-common.ts'
import { choice } from './topic-verbs.ts'

const userTypes = ['Normal', 'Super'] as const
const statuses = ['enable', 'disable'] as const

const username = required('name', 'name of the user, which is its access key')
const passwordFile = text('file', 'read the secret key from this file, or with - from standard input')

const createUser = verb('acl', 'create-user', {
  about: 'create a user (ACL 2.0)',
  options: {
    username,
    password: text('password', 'secret key of the user. Without it, a terminal asks for it'),
    passwordFile,
    type: oneOf('Normal', userTypes, 'a Super user may do everything'),
    ...places,
  },
  positional: ['username'],
  mqadmin: {
    name: 'createUser',
    flags: { ...brokerFlags, 'u,username': 'username', 'p,password': 'password', 't,userType': 'type' },
  },
  async run(context, input) {
    const password = (await givenPassword(context, input)) ?? (await typedPassword(context))
    if (password === undefined)
      throw new ClientError('invalidParameter', 'Missing password: give --password-file or --password.')
    const user = { password, userType: input.type, username: input.username }
    return onAll(context, input, RequestCode.AUTH_CREATE_USER, {
      fields: { username: input.username },
      body: user,
      text: `Created user ${input.username}`,
    })
  },
})

const updateUser = verb('acl', 'update-user', {
  about: 'change a user; options you omit keep their value',
  options: {
    username,
    password: text('password', 'secret key of the user'),
    passwordFile,
    type: optionalOneOf(userTypes, 'a Super user may do everything'),
    status: optionalOneOf(statuses, 'requests of a disabled user are refused'),
    ...places,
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
    const output = await onAll(context, input, RequestCode.AUTH_UPDATE_USER, {
      fields: { username: input.username },
      body: user,
      text: `Changed user ${input.username}`,
    })
    if (input.type === 'Normal' || input.status === 'disable') warnIfOwn(context, input.username)
    return output
  },
})

const deleteUser = deletion('acl', 'delete-user', {
  about: 'delete a user and its permissions',
  options: { username, ...places },
  positional: ['username'],
  destroys: (input) => input.username,
  effect: (input) => `This deletes user ${input.username} and its permissions.`,
  mqadmin: { name: 'deleteUser', flags: { ...brokerFlags, 'u,username': 'username' } },
  async run(context, input) {
    const { cluster } = context
    const fields = { username: input.username }
    const masters = await cluster.masters(input)
    const found = await Promise.all(
      masters.map(({ address }) => cluster.broker(address, RequestCode.AUTH_GET_USER, fields)),
    )
    const holders = masters.filter((_, index) => found[index]?.body.length)
    const text = `Deleted user ${input.username}`
    // without the user, brokers may still have its permissions
    const output = await onAll(context, input, RequestCode.AUTH_DELETE_USER, { fields, text })
    if (holders.length === 0)
      throw new NothingDeletedError(
        'notFound',
        `User ${input.username} does not exist on ${namesOf(masters)}.`,
      )
    if (holders.length < masters.length) context.warn(`only ${namesOf(holders)} had this user`)
    warnIfOwn(context, input.username)
    return output
  },
})

const users = verb('acl', 'users', {
  about: 'list the users of each broker',
  empty: 'No users match.',
  options: {
    filter: text('text', 'only users whose name contains this'),
    username: text('name', 'only this user'),
    ...choice,
  },
  mqadmin: [
    { name: 'listUser', flags: { ...brokerFlags, 'f,filter': 'filter' } },
    { name: 'getUser', flags: { ...brokerFlags, 'u,username': 'username' } },
  ],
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
          return { broker: brokerName, user: name, type, status }
        })
      },
    )
    return { ...table(items, ['broker', 'user', 'type', 'status']), failure }
  },
})

function warnIfOwn({ user, warn }: VerbContext, username: string): void {
  if (user === username)
    warn(
      `${user} is your own user. If no super user is left, restart the brokers with a new name in initAuthenticationUser`,
    )
}

/** Verbs for users. */
export const aclUserVerbs: readonly Verb[] = [createUser, updateUser, deleteUser, users]
