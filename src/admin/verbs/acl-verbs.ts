import { parseResourcePattern, resourcePatternText } from '../../auth/resource.ts'
import { pushAll } from '../../base/lists.ts'
import { ClientError } from '../../client/client-error.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import type { FastJsonObject } from '../../protocol/json/fastjson.ts'
import { fastJsonBytes } from '../../protocol/json/fastjson-writer.ts'
import { type JsonFields, readText } from '../../protocol/json/json-fields.ts'
import type { BrokerAddress, BrokerChoice, Cluster } from '../cluster/cluster.ts'
import { changeUsers, type UserPlaces, withNamesrv } from '../cluster/namesrv-users.ts'
import { objectsOf } from '../cluster-file/acl-file.ts'
import { joined, oneOf, optionalOneOf, required, text } from '../option.ts'
import { namesOf } from '../output/rows.ts'
import { givenPassword, typedPassword } from '../password.ts'
import {
  done,
  NothingDeletedError,
  type Output,
  type Row,
  table,
  type Verb,
  type VerbContext,
  verb,
} from '../verb.ts'
import { choice } from './topic-verbs.ts'

const places = { ...choice, withNamesrv }

const brokerFlags = { 'b,brokerAddr': 'broker', 'c,clusterName': 'cluster' } as const
const userTypes = ['Normal', 'Super'] as const
const statuses = ['enable', 'disable'] as const

/** RocketMQ without ACL 2.0 returns an unclear error. */
const needs =
  'Users and permissions require ACL 2.0: set authenticationEnabled and authorizationEnabled on the broker. RocketMQ also requires its two metadata providers.'

const username = required('name', 'name of the user, which is its access key')
const passwordFile = text('file', 'read the secret key from this file, or with - from standard input')
const subject = required('subject', 'user, as User:name')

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
    return onAll(context, input, RequestCode.AUTH_UPDATE_USER, {
      fields: { username: input.username },
      body: user,
      text: `Changed user ${input.username}`,
    })
  },
})

const deleteUser = verb('acl', 'delete-user', {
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
    const text = `Deleted user ${input.username}`
    // without the user, brokers may still have its permissions
    const output = await onAll(context, input, RequestCode.AUTH_DELETE_USER, { fields, text })
    if (found.every(({ body }) => body.length === 0))
      throw new NothingDeletedError(
        'notFound',
        `User ${input.username} does not exist on ${namesOf(masters)}.`,
      )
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
  async run({ cluster }, input) {
    const rows: Row[] = []
    for (const { address, brokerName } of await cluster.masters(input)) {
      const { body } =
        input.username === undefined
          ? await cluster.broker(address, RequestCode.AUTH_LIST_USER, { filter: input.filter })
          : await cluster.broker(address, RequestCode.AUTH_GET_USER, { username: input.username })
      for (const fields of objectsOf(body, 'users')) {
        const [name, type, status] = ['username', 'userType', 'userStatus'].map((each) =>
          fields.text(each, ''),
        )
        rows.push({ broker: brokerName, user: name, type, status })
      }
    }
    return table(rows, ['broker', 'user', 'type', 'status'])
  },
})

const rights = {
  subject,
  resources: required('resources', 'resources such as Topic:orders,Group:billing,Topic:* joined by commas'),
  actions: required('actions', 'Pub, Sub, All, Create, Update, Delete, Get, List joined by commas'),
  decision: oneOf('Allow', ['Allow', 'Deny'], 'Deny has precedence over Allow'),
  sourceIps: joined(',', 'addresses', 'only for these addresses or CIDR ranges, joined by commas'),
  ...places,
}

const aclFlags = {
  ...brokerFlags,
  's,subject': 'subject',
  'r,resources': 'resources',
  'a,actions': 'actions',
  'd,decision': 'decision',
  'i,sourceIp': 'sourceIps',
} as const

/** A verb that sets permissions of a user for some resources. */
function rightsVerb(name: string, about: string, { code, mqadmin }: { code: number; mqadmin: string }): Verb {
  return verb('acl', name, {
    about,
    options: rights,
    positional: ['subject', 'resources', 'actions'],
    mqadmin: { name: mqadmin, flags: aclFlags },
    async run(context, input) {
      const added = code === RequestCode.AUTH_UPDATE_ACL ? await newResources(context.cluster, input) : []
      const addition = `new permissions for ${added.join(', ')}`
      const changed = `Changed the permissions of ${input.subject}`
      const isAllNew = added.length === partsOf(input.resources).length
      const both = isAllNew
        ? `Found nothing to change, and gave ${input.subject} ${addition}`
        : `${changed}, and added ${addition}`
      return onAll(context, input, code, {
        fields: { subject: input.subject },
        body: aclOf(input),
        text: added.length === 0 ? changed : both,
      })
    },
  })
}

/** The resources for which the subject has no permissions on any of the brokers. */
async function newResources(
  cluster: Cluster,
  input: BrokerChoice & { readonly subject: string; readonly resources: string },
): Promise<string[]> {
  const held: Row[] = []
  for (const master of await cluster.masters(input))
    pushAll(held, await heldRights(cluster, master, input.subject))
  return partsOf(input.resources).filter((resource) => !held.some((right) => isAbout(right, resource)))
}

async function heldRights(
  cluster: Cluster,
  { address, brokerName }: BrokerAddress,
  subject: string,
): Promise<Row[]> {
  const { body } = await cluster.broker(address, RequestCode.AUTH_GET_ACL, { subject })
  return objectsOf(body, 'rights').flatMap((acl) => rightsOf(acl, brokerName))
}

const grant = rightsVerb('grant', 'allow or deny a user actions on resources', {
  code: RequestCode.AUTH_CREATE_ACL,
  mqadmin: 'createAcl',
})

const change = rightsVerb('change', 'change the permissions of a user for these resources', {
  code: RequestCode.AUTH_UPDATE_ACL,
  mqadmin: 'updateAcl',
})

const revoke = verb('acl', 'revoke', {
  about: "remove a user's permissions for one resource, or all of them",
  options: { subject, resource: text('resource', 'such as Topic:orders (default: all)'), ...places },
  positional: ['subject'],
  destroys: (input) => input.subject,
  effect: ({ subject, resource }) =>
    `This removes ${resource === undefined ? 'all permissions' : `the permissions for ${resource}`} of ${subject}.`,
  mqadmin: {
    name: 'deleteAcl',
    flags: { ...brokerFlags, 's,subject': 'subject', 'r,resources': 'resource' },
  },
  async run(context, input) {
    const { cluster } = context
    const fields = { subject: input.subject, resource: input.resource }
    const masters: BrokerAddress[] = []
    for (const master of await cluster.masters(input)) {
      const held = await heldRights(cluster, master, input.subject)
      if (held.some((right) => isAbout(right, input.resource))) masters.push(master)
    }
    const which = input.resource === undefined ? '' : ` for ${input.resource}`
    if (masters.length === 0)
      throw new NothingDeletedError('notFound', `${input.subject} has no permissions${which} to remove.`)
    const names = await changeUsers(context, { masters, places: input }, [
      RequestCode.AUTH_DELETE_ACL,
      fields,
    ])
    return done(`Removed permissions of ${input.subject} on ${names}.`, {
      brokers: masters.length,
    })
  },
})

const list = verb('acl', 'list', {
  about: 'list the permissions on each broker',
  empty: 'No permissions match.',
  options: {
    subject: text('subject', 'only this user, as User:name'),
    subjectFilter: text('text', 'only users whose name contains this'),
    resourceFilter: text('text', 'only resources whose name contains this'),
    ...choice,
  },
  mqadmin: [
    {
      name: 'listAcl',
      flags: { ...brokerFlags, 's,subject': 'subjectFilter', 'r,resource': 'resourceFilter' },
    },
    { name: 'getAcl', flags: { ...brokerFlags, 's,subject': 'subject' } },
  ],
  async run({ cluster }, input) {
    const rows: Row[] = []
    for (const { address, brokerName } of await cluster.masters(input)) {
      const { subjectFilter, resourceFilter } = input
      const { body } =
        input.subject === undefined
          ? await cluster.broker(address, RequestCode.AUTH_LIST_ACL, { subjectFilter, resourceFilter })
          : await cluster.broker(address, RequestCode.AUTH_GET_ACL, { subject: input.subject })
      for (const acl of objectsOf(body, 'rights')) pushAll(rows, rightsOf(acl, brokerName))
    }
    return table(rows, ['broker', 'subject', 'policy', 'resource', 'actions', 'decision', 'from'])
  },
})

const usersOf = text('names', 'only these users, joined by commas')
const copied = {
  from: required('broker', 'broker to copy from, by name or host:port'),
  to: required('broker', 'broker to copy to, by name or host:port'),
}

const copyUsers = verb('acl', 'copy-users', {
  about: 'copy users with their secret keys from one broker to another',
  empty: 'No users match. Nothing was copied.',
  options: { ...copied, users: usersOf },
  positional: ['from', 'to'],
  mqadmin: {
    name: 'copyUser',
    flags: { 'f,fromBroker': 'from', 't,toBroker': 'to', 'u,usernames': 'users' },
  },
  run: ({ cluster }, { users: names, ...way }) => copy(cluster, { ...way, names }, userCopy),
})

const copyRights = verb('acl', 'copy-rights', {
  about: 'copy permissions of users from one broker to another',
  empty: 'No permissions match. Nothing was copied.',
  options: {
    ...copied,
    subjects: text('subjects', 'only these users, such as User:shop, joined by commas'),
  },
  positional: ['from', 'to'],
  mqadmin: {
    name: 'copyAcl',
    flags: { 'f,fromBroker': 'from', 't,toBroker': 'to', 's,subjects': 'subjects' },
  },
  run: ({ cluster }, { subjects: names, ...way }) => copy(cluster, { ...way, names }, rightsCopy),
})

const copyAccounts = verb('acl', 'copy-accounts', {
  about:
    "add the accounts in RocketMQ's folder conf/acl to plain_acl.yml (ACL 1.0); run it as the broker's user",
  options: {
    dir: required('folder', 'folder with .yml files of accounts'),
    file: required('path', 'plainAclFile of the broker, which may be running'),
  },
  positional: ['dir', 'file'],
  isLocal: true,
  async run({ store }, { dir, file }) {
    const accounts = await store.copyAccounts(dir, file)
    const text =
      accounts.length > 0 ? `Added ${accounts.join(', ')} to ${file}.` : `${file} already has all accounts.`
    return done(text, { accounts: accounts.length })
  },
})

export const aclVerbs: readonly Verb[] = [
  ...[
    createUser,
    updateUser,
    deleteUser,
    users,
    grant,
    change,
    revoke,
    list,
    copyUsers,
    copyRights,
    copyAccounts,
  ],
].map((each): Verb => ({ ...each, needs, needsCodes: ['notSupported', 'refused'] }))

/** Request codes for copying users, or permissions. */
interface CopyCodes {
  readonly what: string
  /** Field with the name. */
  readonly key: 'username' | 'subject'
  readonly list: number
  readonly get: number
  readonly create: number
  readonly update: number
  /** Returns what to copy for an entry of the list. */
  readonly complete: (cluster: Cluster, address: string, listed: JsonFields) => Promise<Copied>
}

interface Copied {
  readonly fields: JsonFields
  readonly lacksSecret: boolean
}

const userCopy: CopyCodes = {
  what: 'users',
  key: 'username',
  list: RequestCode.AUTH_LIST_USER,
  get: RequestCode.AUTH_GET_USER,
  create: RequestCode.AUTH_CREATE_USER,
  update: RequestCode.AUTH_UPDATE_USER,
  complete: withSecret,
}

const rightsCopy: CopyCodes = {
  what: 'subjects',
  key: 'subject',
  list: RequestCode.AUTH_LIST_ACL,
  get: RequestCode.AUTH_GET_ACL,
  create: RequestCode.AUTH_CREATE_ACL,
  update: RequestCode.AUTH_UPDATE_ACL,
  complete: async (_cluster, _address, fields) => ({ fields, lacksSecret: false }),
}

async function copy(
  cluster: Cluster,
  { from, to, names }: { from: string; to: string; names: string | undefined },
  { what, key, list: listing, get, create, update, complete }: CopyCodes,
): Promise<Output> {
  const source = (await cluster.firstMaster({ broker: from })).address
  const target = (await cluster.firstMaster({ broker: to })).address
  const there = objectsOf((await cluster.broker(source, listing)).body, what)
  const wanted = names === undefined ? undefined : partsOf(names)
  const rows: Row[] = []
  for (const listed of there) {
    const name = listed.text(key, '')
    if (wanted && !wanted.includes(name)) continue
    const isThere = (await cluster.broker(target, get, { [key]: name })).body.length > 0
    const { fields, lacksSecret } = await complete(cluster, source, listed)
    if (lacksSecret && !isThere)
      throw new ClientError(
        'notFound',
        `${from} does not return the secret of ${name}. Start it with superUsersReadSecrets=true and sign as a super user, or create the user on ${to} with ternmq acl create-user`,
      )
    const body = fastJsonBytes(fields.whole)
    await cluster.broker(target, isThere ? update : create, { [key]: name }, body)
    rows.push({
      [key]: name,
      from,
      to,
      change: isThere ? 'changed' : 'created',
      ...(lacksSecret && { secret: NOT_COPIED }),
    })
  }
  return table(rows, [
    key,
    'from',
    'to',
    'change',
    ...(rows.some((row) => 'secret' in row) ? ['secret'] : []),
  ])
}

const NOT_COPIED = 'not copied: the source needs superUsersReadSecrets=true'

/** TernMQ has no secrets in its list of users. It may return one with a single user. */
async function withSecret(cluster: Cluster, address: string, listed: JsonFields): Promise<Copied> {
  if (listed.has('password')) return { fields: listed, lacksSecret: false }
  const username = listed.text('username', '')
  const { body } = await cluster.broker(address, RequestCode.AUTH_GET_USER, { username })
  const [fields = listed] = objectsOf(body, 'users')
  return { fields, lacksSecret: !fields.has('password') }
}

async function onAll(
  context: VerbContext,
  where: UserPlaces,
  code: number,
  {
    fields,
    body,
    text,
  }: {
    readonly fields: Readonly<Record<string, string | undefined>>
    readonly body?: FastJsonObject
    /** What was done, without the brokers. */
    readonly text: string
  },
): Promise<Output> {
  const masters = await context.cluster.masters(where)
  const names = await changeUsers(context, { masters, places: where }, [
    code,
    fields,
    body && fastJsonBytes(body),
  ])
  return done(`${text} on ${names}.`, { brokers: masters.length })
}

function aclOf(input: {
  readonly subject: string
  readonly resources: string
  readonly actions: string
  readonly decision: string
  readonly sourceIps: string | undefined
}): FastJsonObject {
  const { decision } = input
  const [actions, sourceIps] = [input.actions, input.sourceIps ?? ''].map(partsOf)
  const entries = partsOf(input.resources).map((resource) => {
    return { actions: actions ?? [], decision, resource, sourceIps: sourceIps ?? [] }
  })
  return { policies: [{ entries, policyType: 'Custom' }], subject: input.subject }
}

/** Brokers accept the type of a resource in any letter case. */
function isAbout({ policy, resource }: Row, wanted: string | undefined): boolean {
  if (wanted === undefined) return true
  return (
    policy === 'Custom' &&
    (resource === wanted || resource === resourcePatternText(parseResourcePattern(wanted)))
  )
}

function partsOf(list: string): string[] {
  return list.split(',').flatMap((part) => (part.trim() === '' ? [] : [part.trim()]))
}

function rightsOf(acl: JsonFields, broker: string): Row[] {
  return acl
    .objects('policies', (policy) => ({
      type: policy.text('policyType', ''),
      entries: policy.objects('entries', entryOf),
    }))
    .flatMap(({ type, entries }) =>
      entries.map((entry) => ({ broker, subject: acl.text('subject', ''), policy: type, ...entry })),
    )
}

function entryOf(entry: JsonFields): Row {
  return {
    resource: entry.text('resource', ''),
    actions: entry.list('actions', readText).join(','),
    decision: entry.text('decision', ''),
    from: entry.list('sourceIps', readText).join(','),
  }
}
