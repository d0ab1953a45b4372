import type { BrokerAddress, Cluster } from '../../../../admin/cluster/cluster.ts'
import { namesrvHasUsers } from '../../../../admin/cluster/namesrv-users.ts'
import { statusAt } from '../../../../admin/cluster/refused-brokers.ts'
import {
  type FileAcl,
  type FileUser,
  fetchAcl,
  flatRights,
  objectsOf,
  putRight,
  putUser,
  splitRightKey,
} from '../../../../admin/cluster-file/acl-file.ts'
import { entryOf } from '../../../../admin/cluster-file/file-entries.ts'
import { withSecret } from '../../../../admin/users/user-secret.ts'
import { UserServers } from '../../../../admin/users/user-servers.ts'
import { usernameOf } from '../../../../auth/acl-table.ts'
import { roleOfSubject } from '../../../../auth/roles.ts'
import { ClientError } from '../../../../client/client-error.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { JsonFields } from '../../../../protocol/json/json-fields.ts'
import { AccessCheck } from './access-check.ts'
import type { BrokerPairs } from './broker-pairs.ts'
import { attemptOrReport, type ImportJob, undefinedIfMissing } from './import-job.ts'
import { reportDefinitions } from './module-data.ts'
import { settingsOf } from './source-broker.ts'

const RIGHT_KINDS = [
  { part: 'rights', policyType: 'Custom' },
  { part: 'defaultRights', policyType: 'Default' },
] as const

/** The settings with which a broker requires a login. */
const LOGIN_FLAGS = ['authenticationEnabled', 'aclEnable']

const NO_ACL_REASON =
  'The target has no users. Set authenticationEnabled and authorizationEnabled on it and run the import again, or use --skip-users.'

const NO_SECRET_REASON =
  'The source does not return its secret. Start the source with superUsersReadSecrets=true, or create the user with ternmq acl create-user, and give it the same roles. Then run the import again.'

const NO_ACCOUNT_SECRET_REASON =
  'It is an ACL 1.0 account, whose secret the source does not return. Copy it from plain_acl.yml of the source to that of the target, which needs aclEnable=true.'

const NO_PLAIN_ACL_REASON =
  'It is an ACL 1.0 account. Set aclEnable=true on the target, and run the import again.'

const NO_ACCOUNT_LIST_REASON =
  'The source has aclEnable, but does not list its accounts. Copy plain_acl.yml of the source to the target, which needs aclEnable=true.'

const WHITE_ADDRESSES_REASON =
  'TernMQ has no global white addresses. Give the clients at these addresses an account, and let them sign their requests.'

const NOT_ENFORCED_REASON =
  'It ignores permissions, so each user may do everything. Set authorizationEnabled on it, or use --skip-users.'

const OPEN_REASON =
  'It lets everybody in, but the source does not. Set authenticationEnabled and authorizationEnabled on it (aclEnable for ACL 1.0), or use --skip-users.'

const OTHER_ACCOUNT_REASON =
  'This ACL 1.0 account has other permissions or addresses at the target. Correct its plain_acl.yml, or keep the difference with --skip-users.'

/** The users and security settings of a master of the source. */
interface SourceUsers {
  readonly broker: BrokerAddress
  readonly acl: FileAcl | undefined
  readonly accounts: readonly JsonFields[]
  readonly settings: ReadonlyMap<string, string>
}

/**
 * Copies the users and permissions that the target lacks. Existing ones are not changed. A difference is a failure, and
 * so is what the source has withdrawn.
 */
export class UserImport {
  readonly #job: ImportJob
  /** Users and permissions created on any server so far, so that each is counted once. */
  readonly #created = new Set<string>()
  readonly #warnings = new Set<string>()
  #isFromTernmq = false
  #check: AccessCheck
  #sources: SourceUsers[] = []
  /** The users whose passwords a broker of the target has accepted, as `address username`. */
  readonly #verified = new Set<string>()

  constructor(job: ImportJob) {
    this.#job = job
    this.#check = new AccessCheck(job, [])
  }

  /**
   * Copies the users and permissions from the source to the target.
   * @param rechecksPasswords whether known users are checked again, which costs a login at the target and an audited
   * read at the source for each
   * @returns whether messages may be copied, because the target shows them to nobody whom the source refuses
   * @throws ClientError
   */
  async run(pairs: BrokerPairs, rechecksPasswords = true): Promise<boolean> {
    const job = this.#job
    if (job.options.skipUsers) return true
    if (rechecksPasswords) this.#verified.clear()
    const all = {
      what: 'user',
      name: `all of ${pairs.sources.map(({ brokerName }) => brokerName).join(', ')}`,
    } as const
    const isDone = await attemptOrReport(job, all, () => this.#copyAndCheck(pairs))
    for (const text of this.#check.warnings) {
      if (!this.#warnings.has(text)) job.context.warn(text)
      this.#warnings.add(text)
    }
    return isDone && !this.#check.isExposed
  }

  async #copyAndCheck({ sources, targets }: BrokerPairs): Promise<void> {
    const job = this.#job
    this.#sources = []
    for (const broker of sources) {
      const settings = await settingsOf({ servers: job.source, address: broker.address })
      const accounts = await this.#accountsOf(broker, settings)
      this.#sources.push({ broker, settings, accounts, acl: await fetchAcl(job.source, broker.address) })
    }
    const check = new AccessCheck(
      job,
      this.#sources.flatMap(({ accounts, acl }) => [aclOfAccounts(accounts), ...(acl ? [acl] : [])]),
    )
    this.#check = check
    await this.#compareSettings(targets)
    const [first] = targets
    if (!first || !this.#sources.some(({ accounts, acl }) => acl || accounts.length > 0)) return
    await check.begin(first.address, {
      acl: await fetchAcl(job.context.cluster, first.address),
      accounts: aclOfAccounts((await plainAclAt(job.context.cluster, first.address))?.accounts ?? []),
    })
    for (const { accounts, acl, broker } of this.#sources) {
      this.#isFromTernmq = (await statusAt(job.source, broker.address)) !== undefined
      await this.#importAccounts(accounts, targets)
      if (!acl) continue
      await this.#copyToAll(broker, acl, targets)
      const limitsOf = new Set(Object.keys(acl.users))
      if (this.#isFromTernmq && !(await reportDefinitions(job, { broker: broker.address }, { limitsOf })))
        check.isExposed = true
    }
    const grantsOf = check.users
    if (
      this.#isFromTernmq &&
      this.#sourceHas('authorizationEnabled') &&
      !(await reportDefinitions(job, { cluster: job.options.sourceCluster }, { grantsOf }))
    )
      check.isExposed = true
    await check.end()
  }

  #sourceHas(flag: string): boolean {
    return this.#sources.some(({ settings }) => settings.get(flag) === 'true')
  }

  /** Reports the brokers of the target that check less than the source does. */
  async #compareSettings(targets: readonly BrokerAddress[]): Promise<void> {
    if (!LOGIN_FLAGS.some((flag) => this.#sourceHas(flag))) return
    for (const { address, brokerName } of targets) {
      const settings = await settingsOf({ servers: this.#job.context.cluster, address })
      const has = (flag: string): boolean => settings.get(flag) === 'true'
      if (!LOGIN_FLAGS.some(has)) this.#check.fail('broker', brokerName, OPEN_REASON)
      else if (
        has('authenticationEnabled') &&
        !has('authorizationEnabled') &&
        this.#sourceHas('authorizationEnabled')
      )
        this.#check.fail('broker', brokerName, NOT_ENFORCED_REASON)
    }
  }

  /** Reports a user that the target does not get. An import from TernMQ copies everything or fails. */
  #reportMissing(name: string, reason: string): void {
    this.#job.report.addSkipped({ what: 'user', name, reason, isFailure: this.#isFromTernmq })
  }

  async #copyToAll(source: BrokerAddress, acl: FileAcl, targets: readonly BrokerAddress[]): Promise<void> {
    const { context, options } = this.#job
    const servers = targets.map(({ address }) => address)
    // Include the NameServers, because they return no routes to a user that they do not know.
    for (const address of context.cluster.client.admin.namesrvAddresses)
      if (await namesrvHasUsers(context.cluster, address)) servers.push(address)
    for (const address of servers) await this.#copyAcl(source, acl, address)
    if (!options.dryRun) for (const target of targets) await this.#copyToSlaves(source, acl, target)
  }

  async #copyToSlaves(source: BrokerAddress, acl: FileAcl, target: BrokerAddress): Promise<void> {
    const { context, report } = this.#job
    if (!(await fetchAcl(context.cluster, target.address))) return
    const servers = await UserServers.of(context, { broker: target.brokerName, withNamesrv: false })
    for (const { address } of servers.slavesAndNamesrvs) await this.#copyAcl(source, acl, address)
    await servers.awaitSlaves()
    const reason = servers.failure([target])
    if (reason !== undefined) report.addSkipped({ what: 'user', name: `all of ${source.brokerName}`, reason })
  }

  async #copyAcl(source: BrokerAddress, acl: FileAcl, address: string): Promise<void> {
    const { context } = this.#job
    const now = await fetchAcl(context.cluster, address)
    if (now) {
      this.#check.checkUsers(now)
      if (this.#sourceHas('authorizationEnabled')) this.#check.checkAllows(now)
      await this.#copyRights(acl, {
        now,
        address,
        users: await this.#copyUsers(source, acl, { now, address }),
      })
      return
    }
    for (const name of Object.keys(acl.users)) this.#reportMissing(name, NO_ACL_REASON)
  }

  /** Creates the missing users on one server. @returns the users that are then the same there as at the source */
  async #copyUsers(
    source: BrokerAddress,
    acl: FileAcl,
    { now, address }: { now: FileAcl; address: string },
  ): Promise<Set<string>> {
    const job = this.#job
    const users = new Set(Object.keys(now.users))
    const { body } = await job.source.broker(source.address, RequestCode.AUTH_LIST_USER)
    for (const listed of objectsOf(body, 'users')) {
      const username = listed.text('username', '')
      const [entry, known] = [entryOf(acl.users, username), entryOf(now.users, username)]
      if (!entry) continue
      const secret = async (): Promise<string | undefined> =>
        (await withSecret(job.source, source.address, listed)).fields.optionalText('password')
      if (known) {
        if (!(await this.#compareUser(username, [entry, known], { address, secret }))) users.delete(username)
        continue
      }
      const password = await secret()
      const user = { username, user: { ...entry, password }, isNew: true }
      if (!password && !entry.external) this.#reportMissing(username, NO_SECRET_REASON)
      else if (await this.#create('user', username, () => putUser(job.context.cluster, address, user)))
        users.add(username)
    }
    return users
  }

  /** Compares a user that a server of the target already has. @returns whether it may get the source's Allows */
  async #compareUser(
    username: string,
    [entry, known]: readonly [FileUser, FileUser],
    { address, secret }: { address: string; secret: () => Promise<string | undefined> },
  ): Promise<boolean> {
    if (userTextOf(known) !== userTextOf(entry)) {
      const reason = `At the source it is ${userTextOf(entry)}, but at the target ${userTextOf(known)}, so it gets no Allow. Change it with ternmq acl update-user, and run the import again.`
      this.#check.fail('user', username, reason)
      return false
    }
    const isNamesrv = this.#job.context.cluster.client.admin.namesrvAddresses.includes(address)
    // RocketMQ lists its inner user. The target may have the same name for its own, which cannot log in.
    const isInner = this.#sources.some(
      ({ settings }) =>
        settings.get('innerClientAuthenticationCredentials')?.match(/accessKey"?\s*:\s*"([^"]*)"/)?.[1] ===
        username,
    )
    if (known.external || known.status === 'disable' || isNamesrv || isInner) return true
    return this.#verifyPassword(address, username, secret)
  }

  async #verifyPassword(
    address: string,
    username: string,
    secret: () => Promise<string | undefined>,
  ): Promise<boolean> {
    const key = `${address} ${username}`
    if (this.#verified.has(key)) return true
    if (await this.#check.checkPassword(address, username, await secret())) this.#verified.add(key)
    return this.#verified.has(key)
  }

  async #copyRights(
    acl: FileAcl,
    { now, address, users }: { now: FileAcl; address: string; users: ReadonlySet<string> },
  ): Promise<void> {
    const { context } = this.#job
    const subjects = new Set(Object.keys({ ...now.rights, ...now.defaultRights }))
    for (const { part, policyType } of RIGHT_KINDS) {
      const known = flatRights(now[part])
      for (const [name, right] of Object.entries(flatRights(acl[part]))) {
        const [subject] = splitRightKey(name)
        const there = entryOf(known, name)
        if (there && permissionTextOf(there) !== permissionTextOf(right))
          this.#check.fail(
            'permission',
            name,
            'The target has another one, which stays. ternmq acl change replaces it.',
          )
        // A user who differs may lack the Deny of a role, so an Allow could open more than at the source.
        const mayGet = (user: string): boolean =>
          users.has(user) || (right.decision === 'Deny' && entryOf(now.users, user) !== undefined)
        if (there || !(roleOfSubject(subject) ?? mayGet(usernameOf(subject)))) continue
        const put = (): Promise<void> =>
          putRight(context.cluster, address, { name, right, policyType, isNew: !subjects.has(subject) })
        if (await this.#create('permission', name, put, right.decision === 'Deny')) subjects.add(subject)
      }
    }
  }

  /** Imports ACL 1.0 accounts. Only some RocketMQ releases return their secrets. */
  async #importAccounts(accounts: readonly JsonFields[], masters: readonly BrokerAddress[]): Promise<void> {
    const { context, report } = this.#job
    if (accounts.length === 0) return
    for (const { address } of masters) await this.#copyAccounts(accounts, address)
    // Copy to replicas too: ACL 1.0 accounts are not replicated, so the next leader would refuse their clients.
    const replicas = (await context.cluster.brokers()).filter(({ address, brokerName }) =>
      masters.some((master) => master.brokerName === brokerName && master.address !== address),
    )
    for (const { address } of replicas)
      await this.#copyAccounts(accounts, address).catch((error: unknown) => {
        if (!(error instanceof ClientError)) throw error
        const reason = `${error.message}. Give this replica the plain_acl.yml of its master or leader.`
        report.addSkipped({ what: 'user', name: `accounts at ${address}`, reason })
      })
  }

  async #copyAccounts(accounts: readonly JsonFields[], address: string): Promise<void> {
    const { context } = this.#job
    const known = (await plainAclAt(context.cluster, address))?.accounts
    this.#check.checkUsers(aclOfAccounts(known ?? []))
    for (const account of accounts) {
      const name = account.text('accessKey')
      const there = known?.find((each) => each.text('accessKey') === name)
      const put = (): Promise<unknown> =>
        context.cluster.broker(address, RequestCode.UPDATE_AND_CREATE_ACL_CONFIG, accountFieldsOf(account))
      if (there) await this.#compareAccount(account, there, address)
      else if (!account.optionalText('secretKey')) this.#reportMissing(name, NO_ACCOUNT_SECRET_REASON)
      else if (known) await this.#create('user', name, put)
      else this.#reportMissing(name, NO_PLAIN_ACL_REASON)
    }
  }

  async #compareAccount(account: JsonFields, there: JsonFields, address: string): Promise<void> {
    const name = account.text('accessKey')
    if (accountTextOf(there) !== accountTextOf(account) && !this.#check.isOwnAdministrator(name))
      this.#check.fail('user', name, OTHER_ACCOUNT_REASON)
    else await this.#verifyPassword(address, name, async () => account.optionalText('secretKey'))
  }

  /** Returns the source's ACL 1.0 accounts, and reports the ACL 1.0 settings that cannot be imported. */
  async #accountsOf(source: BrokerAddress, settings: SourceUsers['settings']): Promise<JsonFields[]> {
    const { report, source: cluster } = this.#job
    const plain = await plainAclAt(cluster, source.address)
    if (!plain && settings.get('aclEnable') === 'true')
      report.addSkipped({
        what: 'user',
        name: `accounts of ${source.brokerName}`,
        reason: NO_ACCOUNT_LIST_REASON,
      })
    for (const name of plain?.whiteAddresses ?? [])
      report.addSkipped({ what: 'permission', name, reason: WHITE_ADDRESSES_REASON })
    return plain?.accounts ?? []
  }

  /** @param isLimit whether the target allows more than the source without it */
  async #create(
    what: 'user' | 'permission',
    name: string,
    put: () => Promise<unknown>,
    isLimit = false,
  ): Promise<boolean> {
    const job = this.#job
    if (!job.options.dryRun && !(await attemptOrReport(job, { what, name }, put))) {
      this.#check.isExposed ||= isLimit
      return false
    }
    if (!this.#created.has(`${what} ${name}`)) job.report.counts[`${what}s`]++
    this.#created.add(`${what} ${name}`)
    return true
  }
}

/** Describes all that decides a user's rights, besides its policies. */
function userTextOf({ external, roles = [], status, type }: FileUser): string {
  const held = roles.length > 0 ? `with the roles ${roles.toSorted().join(',')}` : 'without roles'
  return `${status === 'enable' ? 'an enabled' : 'a disabled'}${external ? ' external' : ''} ${type} user ${held}`
}

function permissionTextOf({ actions, decision, from }: FileAcl['rights'][string][string]): string {
  return `${actions.toSorted()} ${decision} ${from.toSorted()}`
}

/** Reads a broker's ACL 1.0 configuration. Undefined if it has none, or does not support the request. */
async function plainAclAt(
  cluster: Cluster,
  address: string,
): Promise<{ accounts: JsonFields[]; whiteAddresses: readonly string[] } | undefined> {
  const response = await undefinedIfMissing(
    cluster.broker(address, RequestCode.GET_BROKER_CLUSTER_ACL_CONFIG),
  )
  if (!response) return undefined
  const fields = JsonFields.ofBody(response.body, 'accounts')
  return {
    accounts: fields.objects('plainAccessConfigs', (each) => each),
    whiteAddresses: fields.texts('globalWhiteAddrs'),
  }
}

/** Describes ACL 1.0 accounts as users without permissions. */
function aclOfAccounts(accounts: readonly JsonFields[]): FileAcl {
  const users = accounts.map((account): [string, FileUser] => [
    account.text('accessKey'),
    { type: account.flag('admin', false) ? 'Super' : 'Normal', status: 'enable' },
  ])
  return { users: Object.fromEntries(users), rights: {}, defaultRights: {} }
}

/** Describes all that decides the rights of an ACL 1.0 account. */
function accountTextOf(account: JsonFields): string {
  return JSON.stringify([
    account.flag('admin', false),
    account.optionalText('whiteRemoteAddress') ?? '',
    ['defaultTopicPerm', 'defaultGroupPerm'].map((name) => account.optionalText(name) || 'DENY'),
    ['topicPerms', 'groupPerms'].map((name) => account.texts(name).toSorted()),
  ])
}

function accountFieldsOf(account: JsonFields): Record<string, string | boolean | undefined> {
  const texts = ['accessKey', 'secretKey', 'whiteRemoteAddress', 'defaultTopicPerm', 'defaultGroupPerm']
  return {
    ...Object.fromEntries(texts.map((name) => [name, account.optionalText(name)])),
    admin: account.flag('admin', false),
    topicPerms: account.texts('topicPerms').join(','),
    groupPerms: account.texts('groupPerms').join(','),
  }
}
