import { subjectOf } from '../../auth/acl-table.ts'
import { ROLE_PREFIX } from '../../auth/roles.ts'
import { pushAll } from '../../base/lists.ts'
import { ClientError } from '../../client/client-error.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { fastJsonBytes } from '../../protocol/json/fastjson-writer.ts'
import type { JsonFields } from '../../protocol/json/json-fields.ts'
import type { BrokerAddress, Cluster } from '../cluster/cluster.ts'
import { hashedUsersAt, objectsOf } from '../cluster-file/acl-file.ts'
import { required, splitCommaList, text } from '../option.ts'
import { changeUsers } from '../users/change-users.ts'
import { type CopiedEntry, withSecret } from '../users/user-secret.ts'
import { done, type Output, type Row, table, type Verb, type VerbContext, verb } from '../verb.ts'

const userNamesOption = text('names', 'only these users, joined by commas')
const copyOptions = {
  from: required('broker', 'broker to copy from, by name or host:port'),
  to: required('broker', 'broker to copy to, by name or host:port'),
}

const copyUsers = verb('acl', 'copy-users', {
  about: 'copy users with their secret keys from one broker to another',
  empty: 'No users match. Nothing was copied.',
  options: { ...copyOptions, users: userNamesOption },
  positional: ['from', 'to'],
  mqadmin: {
    name: 'copyUser',
    flags: { 'f,fromBroker': 'from', 't,toBroker': 'to', 'u,usernames': 'users' },
  },
  run: (context, { users: names, ...way }) => copyEntries(context, { ...way, names }, USER_COPY_CODES),
})

const copyRights = verb('acl', 'copy-rights', {
  about: 'copy permissions of users from one broker to another',
  empty: 'No permissions match. Nothing was copied.',
  options: {
    ...copyOptions,
    subjects: text('subjects', 'only these users, such as User:shop, joined by commas'),
  },
  positional: ['from', 'to'],
  mqadmin: {
    name: 'copyAcl',
    flags: { 'f,fromBroker': 'from', 't,toBroker': 'to', 's,subjects': 'subjects' },
  },
  run: (context, { subjects: names, ...way }) => copyEntries(context, { ...way, names }, RIGHTS_COPY_CODES),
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

/** Verbs that copy users, permissions and accounts. */
export const aclCopyVerbs: readonly Verb[] = [copyUsers, copyRights, copyAccounts]

/** Request codes for copying users, or permissions. */
interface CopyCodes {
  readonly what: string
  /** The name of the field that identifies an entry. */
  readonly key: 'username' | 'subject'
  readonly list: number
  readonly get: number
  readonly create: number
  readonly update: number
  /** Fetches the full data to copy for a listed entry. */
  readonly complete: (cluster: Cluster, address: string, listed: JsonFields) => Promise<CopiedEntry>
}

const USER_COPY_CODES: CopyCodes = {
  what: 'users',
  key: 'username',
  list: RequestCode.AUTH_LIST_USER,
  get: RequestCode.AUTH_GET_USER,
  create: RequestCode.AUTH_CREATE_USER,
  update: RequestCode.AUTH_UPDATE_USER,
  complete: withSecret,
}

const RIGHTS_COPY_CODES: CopyCodes = {
  what: 'subjects',
  key: 'subject',
  list: RequestCode.AUTH_LIST_ACL,
  get: RequestCode.AUTH_GET_ACL,
  create: RequestCode.AUTH_CREATE_ACL,
  update: RequestCode.AUTH_UPDATE_ACL,
  complete: async (_cluster, _address, fields) => ({ fields, lacksSecret: false }),
}

async function copyEntries(
  context: VerbContext,
  { from, to, names }: { from: string; to: string; names: string | undefined },
  codes: CopyCodes,
): Promise<Output> {
  const { cluster, warn } = context
  const { key, list, what } = codes
  const master = await cluster.firstMaster({ broker: from })
  const source = master.address
  const hashed = await hashedUsersAt(cluster, [master])
  const wanted = names === undefined ? undefined : splitCommaList(names)
  const entries = objectsOf((await cluster.broker(source, list)).body, what).filter((listed) => {
    const name = listed.text(key, '')
    if (wanted && !wanted.includes(name)) return false
    // Skip the permissions of a user who is not copied, unless requested: the target may have a user of that name.
    const isOmitted =
      key === 'username' ? hashed.has(name) : !wanted && hashed.has(name.replace(/^User:/, ''))
    if (isOmitted) warn(`${name} is left out: it has only password hashes, which stay on ${from}`)
    return !isOmitted
  })
  const rows: Row[] = []
  const make = async ({ address: target, brokerName }: BrokerAddress): Promise<boolean> => {
    pushAll(rows, await copyTo(cluster, entries, { from, source, to: brokerName, target }, codes))
    return true
  }
  await changeUsers(context, { broker: to, withNamesrv: false }, { applyTo: make })
  return table(rows, [
    key,
    'from',
    'to',
    'change',
    ...(rows.some((row) => 'secret' in row) ? ['secret'] : []),
  ])
}

/** Copies entries between brokers. `from` and `to` are their names, `source` and `target` their addresses. */
async function copyTo(
  cluster: Cluster,
  entries: readonly JsonFields[],
  { from, source, to, target }: Readonly<Record<'from' | 'source' | 'to' | 'target', string>>,
  { key, get, create, update, complete }: CopyCodes,
): Promise<Row[]> {
  // Check all entries before changing the first one.
  const copies: (CopiedEntry & { readonly name: string; readonly isThere: boolean })[] = []
  for (const listed of entries) {
    const name = listed.text(key, '')
    const isThere = (await cluster.broker(target, get, { [key]: name })).body.length > 0
    const { fields, lacksSecret } = await complete(cluster, source, listed)
    if (lacksSecret && !isThere)
      throw new ClientError(
        'notFound',
        `${from} does not return the secret of ${name}. Start it with superUsersReadSecrets=true and sign as a super user, or create the user on ${to} with ternmq acl create-user`,
      )
    copies.push({ name, isThere, fields, lacksSecret })
  }
  const rows: Row[] = []
  for (const { fields, isThere, lacksSecret, name } of copies) {
    const { roles, ...withoutRoles } = fields.whole
    await cluster.broker(target, isThere ? update : create, { [key]: name }, fastJsonBytes(withoutRoles))
    if (roles) await copyRoles(cluster, name, fields.texts('roles'), { source, target })
    rows.push({
      [key]: name,
      from,
      to,
      change: isThere ? 'changed' : 'created',
      ...(lacksSecret && { secret: SECRET_NOT_COPIED_TEXT }),
    })
  }
  return rows
}

/** Copies the policies of the user, and of the roles that the target lacks, first: each can have a Deny that limits the others. */
async function copyRoles(
  cluster: Cluster,
  username: string,
  roles: readonly string[],
  { source, target }: Readonly<Record<'source' | 'target', string>>,
): Promise<void> {
  const policiesAt = async (address: string, subject: string): Promise<Buffer> =>
    (await cluster.broker(address, RequestCode.AUTH_GET_ACL, { subject })).body
  const subjects = [subjectOf(username)]
  for (const role of roles)
    if ((await policiesAt(target, ROLE_PREFIX + role)).length === 0) subjects.push(ROLE_PREFIX + role)
  for (const subject of subjects) {
    const body = await policiesAt(source, subject)
    if (body.length > 0) await cluster.broker(target, RequestCode.AUTH_CREATE_ACL, { subject }, body)
  }
  const change = fastJsonBytes({ roles: [...roles], username })
  await cluster.broker(target, RequestCode.AUTH_UPDATE_USER, { username }, change)
}

const SECRET_NOT_COPIED_TEXT = 'not copied: the source needs superUsersReadSecrets=true'
