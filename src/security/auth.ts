import type { AccountAdmin } from '../auth/account-admin.ts'
import { type Authority, CombinedAuthority, UserAuthority, VhostUserAuthority } from '../auth/authority.ts'
import type { Principal } from '../auth/principal.ts'
import { UNIFIED_RIGHTS } from '../auth/roles.ts'
import { Tokens } from '../auth/tokens.ts'
import { UserDirectory } from '../auth/user-directory.ts'
import type { UserReplication } from '../auth/user-replication.ts'
import type { UserView } from '../auth/user-view.ts'
import { VhostAccounts } from '../auth/vhost-accounts.ts'
import { MqError, messageOf } from '../base/errors.ts'
import type { Host, Random } from '../base/host.ts'
import type { HttpGet } from '../base/http-client.ts'
import type { Turn } from '../base/turn.ts'
import type { Broker } from '../broker/broker.ts'
import { passwordTablesOf } from '../broker/tables/lifecycle/password-feature.ts'
import { CLUSTER } from '../protocol/catalogue/cluster.ts'
import { originKeyOf } from '../protocol/frame/origin.ts'
import type { HandlersByCode } from '../protocol/frame/request.ts'
import { type Credentials, RequestSigner } from '../protocol/frame/signature.ts'
import { JsonFields } from '../protocol/json/json-fields.ts'
import { warnOfUnreadRocketmqAccounts } from './foreign-accounts.ts'
import type { Issuers } from './identity/issuers.ts'
import { PlainAclFile } from './plain-acl-file.ts'
import { authAdminHandlers, withoutAuthHandlers } from './requests/auth-admin.ts'
import { SecretReads } from './requests/secret-reads.ts'
import { ISSUER_KEYS_FILE } from './security-files.ts'
import type { SecuritySettings } from './security-settings.ts'
import { UserSection } from './user-section.ts'
import { UserStore, type UserStoreSettings } from './user-store.ts'

interface AuthSettings extends SecuritySettings, Omit<UserStoreSettings, 'usersMax'> {
  readonly storePathRootDir: string
}

const CERTIFIED_PARTS = { none: undefined, CN: 'commonName', DN: 'subject' } as const

/** Authenticates the requests to this process, and signs the requests that it sends. */
export class Auth {
  /** Looks up the user of a signed request. Undefined if requests need no signature. */
  readonly authority: Authority | undefined
  /** Looks up the users who can log in. Unlike `authority`, it excludes the brokers' internal credentials. */
  readonly users: Authority | undefined
  /** Signs the requests of the broker to NameServers and other brokers. */
  readonly signer: RequestSigner | undefined
  /** The key with which the dashboard vouches for its users' IP addresses. Undefined if requests need no signature. */
  readonly originKey: string | undefined
  /** Handlers for requests that manage users and policies. */
  readonly handlers: HandlersByCode
  /** The tables for managing users and policies. Undefined without `authenticationEnabled`. */
  readonly accounts: AccountAdmin | undefined
  /** ACL 1.0 accounts, if they are enabled. */
  readonly plainAcl: PlainAclFile | undefined
  /** The identity providers, if there is an `identityFile`. */
  readonly issuers: Issuers | undefined
  /** Replicates users and policies to slaves. Undefined if there are passwords, but no `haSecret` to encrypt them. */
  readonly copies: UserReplication | undefined
  readonly hostAccounts: VhostAccounts
  readonly directory: UserDirectory
  /** Applies the catalogue's users to this process. Undefined unless users can come from a catalogue. */
  view: UserView | undefined
  readonly #store: UserStore
  #broker: Broker | undefined

  /**
   * Opens the users, policies and ACL 1.0 accounts that are enabled.
   * @param dir folder of users and policies
   * @param get fetches the keys of identity providers
   * @throws MqError badSetting, storeUnreadable, badBody
   */
  static async open(host: Host, turn: Turn, config: AuthSettings, dir: string, get?: HttpGet): Promise<Auth> {
    if (config.authorizationEnabled && !config.authenticationEnabled) {
      throw new MqError('badSetting', 'authorizationEnabled requires authenticationEnabled: set both')
    }
    if (config.identityFile !== '' && !config.authorizationEnabled)
      throw new MqError(
        'badSetting',
        'identityFile requires authenticationEnabled and authorizationEnabled: set both',
      )
    if (
      config.certificateUser !== 'none' &&
      !(config.authenticationEnabled && config.tlsServerNeedClientAuth !== 'none')
    )
      throw new MqError(
        'badSetting',
        'certificateUser requires authenticationEnabled and tlsServerNeedClientAuth: set both',
      )
    const issuers = get && config.identityFile !== '' ? await openIssuers(host, config, get) : undefined
    const plainAcl = config.aclEnable ? await PlainAclFile.open(host, config.plainAclFile) : undefined
    await warnOfUnreadRocketmqAccounts(host, config, plainAcl)
    const auth = new Auth({ host, turn, config, dir, plainAcl, issuers })
    issuers?.start()
    return auth
  }

  private constructor(parts: {
    host: Host
    turn: Turn
    config: AuthSettings
    dir: string
    plainAcl: PlainAclFile | undefined
    issuers: Issuers | undefined
  }) {
    const { host, turn, config, dir, plainAcl } = parts
    this.issuers = parts.issuers
    this.plainAcl = plainAcl
    plainAcl?.watch()
    const given = innerCredentials(config)
    this.#store = new UserStore({ host, turn, config, dir })
    const { acls, copies, users } = this.#store
    const directory = new UserDirectory({ users, acls, copies, secret: given?.secretKey })
    this.copies = copies
    this.directory = directory
    // Sign whenever credentials are set: other processes can require signatures even if this one does not.
    this.signer = given && new RequestSigner(given)
    if (config.authenticationEnabled || plainAcl) {
      const inner = given ?? temporaryCredentials(host.random)
      this.signer ??= new RequestSigner(inner)
      this.originKey = originKeyOf(inner.secretKey)
      const stored = config.authenticationEnabled
        ? new UserAuthority(users, acls, config.authorizationEnabled)
        : new VhostUserAuthority(users, acls)
      const known = plainAcl ? [plainAcl, stored] : [stored]
      const all = [new InnerAuthority(inner), ...known]
      const tokens = new Tokens({
        users,
        acls,
        host,
        stored: new CombinedAuthority(all),
        innerSecret: inner.secretKey,
        verifier: this.issuers,
      })
      const others = { tokens, certifiedPart: CERTIFIED_PARTS[config.certificateUser] }
      this.users = new CombinedAuthority(known, others)
      this.authority = new CombinedAuthority(all, others)
    }
    const { authority } = this
    const tables = { users, acls, copies, directory }
    this.hostAccounts = new VhostAccounts({ ...tables, authority, random: host.random, settings: config })
    for (const warning of this.hostAccounts.warnings()) host.log.warn({}, warning)
    if (!authority || !config.authenticationEnabled) {
      this.handlers = withoutAuthHandlers()
      return
    }
    const initialUser = addSuperUser(directory, config)
    if (users.list('').length === 0 && !plainAcl && !this.issuers)
      host.log.warn(
        {},
        'authenticationEnabled is on, but there are no users, so all clients are refused: set initAuthenticationUser to create the first one',
      )
    if (config.superUsersReadSecrets)
      host.log.warn({}, 'superUsersReadSecrets is on: super users can read the secrets of all users')
    const isAuthorizing = config.authorizationEnabled
    this.accounts = {
      ...tables,
      authority,
      isAuthorizing,
      allowsUnifiedRights: () => this.#allowsUnifiedRights(),
      useUnifiedRights: () => this.#useUnifiedRights(),
    }
    this.handlers = authAdminHandlers({
      secretReads: new SecretReads(host, config.superUsersReadSecrets),
      ...{ ...this.accounts, initialUser },
      isCopy: (username) => this.#isReplicatedUser(username),
      clusterIds: () => this.view?.clusterIds ?? [],
      features: () => this.#broker?.features ?? [],
      digest: () => copies?.digest(),
    })
  }

  /** Attaches a newly opened broker. From now on, user changes go through that broker's catalogue. */
  opened(broker: Broker): void {
    const { acls, users } = this.#store
    // Register the memory use only once, because all brokers of a process share one budget.
    if (!this.#broker) broker.memory.track({ users: () => users.memoryBytes + acls.memoryBytes })
    this.directory.memory = broker.memory
    this.#broker = broker
    this.view = new UserSection(broker, this.directory, this.copies).view
    for (const passwords of passwordTablesOf(broker.features)) {
      passwords.onRevision = () => {
        if (passwords.all.size > 0) this.#store.ensureKey()
      }
      passwords.onRevision()
    }
  }

  /** In a catalogue, all broker groups and NameServers get the users, so its level must allow the feature too. */
  #allowsUnifiedRights(): boolean {
    const { catalogue, store } = this.#broker ?? {}
    const { level } = catalogue?.get(CLUSTER, '') ?? UNIFIED_RIGHTS
    return level >= UNIFIED_RIGHTS.level && store?.features.allows(UNIFIED_RIGHTS) !== false
  }

  #useUnifiedRights(): void {
    if (!this.#allowsUnifiedRights())
      throw new MqError(
        'refused',
        `roles, external users and policies for queues and MQTT need feature level ${UNIFIED_RIGHTS.level}. Run: ternmq cluster upgrade`,
      )
    this.#broker?.store.features.use(UNIFIED_RIGHTS)
  }

  #isReplicatedUser(username = ''): boolean {
    if (!this.#broker) return this.view?.controlsUser(username) === true
    return this.directory.isInCatalogue ? this.#broker.role.isSlave : this.copies?.isCopy === true
  }

  /** Closes the user tables after all changes are on disk. */
  async close(): Promise<void> {
    this.plainAcl?.stop()
    this.issuers?.stop()
    await this.#store.close()
  }
}

/** Loads the code for tokens only now, because it would delay each start. */
async function openIssuers(
  host: Host,
  { identityFile, storePathRootDir }: AuthSettings,
  get: HttpGet,
): Promise<Issuers> {
  const { Issuers } = await import('./identity/issuers.ts')
  return new Issuers({ host, get, identityFile, keysFile: ISSUER_KEYS_FILE.pathIn(storePathRootDir) })
}

/** Authenticates the internal credentials with which this process signs its own requests. */
class InnerAuthority implements Authority {
  readonly #principal: Principal

  constructor({ accessKey, secretKey }: Credentials) {
    this.#principal = {
      name: accessKey,
      secret: secretKey,
      isSuper: true,
      isInner: true,
      mayDo: () => true,
      verdict: () => ({ isAllowed: true, reason: `${accessKey} is the user of the brokers themselves` }),
      refusal: () => undefined,
    }
  }

  principal(accessKey: string): Principal | undefined {
    return accessKey === this.#principal.name ? this.#principal : undefined
  }
}

/** Creates random internal credentials for requests to this process's NameServer, if none are configured. */
function temporaryCredentials(random: Random): Credentials {
  return {
    accessKey: `inner-${random.bytes(12).toString('hex')}`,
    secretKey: random.bytes(24).toString('base64'),
  }
}

function innerCredentials({
  innerClientAuthenticationCredentials: text,
}: AuthSettings): Credentials | undefined {
  if (text === '') return undefined
  const fields = parseJsonSetting('innerClientAuthenticationCredentials', text)
  return {
    accessKey: requiredField('innerClientAuthenticationCredentials', fields, 'accessKey'),
    secretKey: requiredField('innerClientAuthenticationCredentials', fields, 'secretKey'),
  }
}

/**
 * Creates the super user of `initAuthenticationUser`. An existing user keeps its password.
 * @returns the user's name
 */
function addSuperUser(directory: UserDirectory, config: AuthSettings): string | undefined {
  const { initAuthenticationUser } = config
  if (initAuthenticationUser === '') return undefined
  const fields = parseJsonSetting('initAuthenticationUser', initAuthenticationUser)
  const username = requiredField('initAuthenticationUser', fields, 'username')
  const password = requiredField('initAuthenticationUser', fields, 'password')
  void directory.seed([username], ({ users }) => {
    if (!users.get(username)) users.create(username, { password, userType: 'Super' })
  })
  return username
}

/**
 * Parses a setting that holds JSON credentials.
 * @throws MqError badSetting, without quoting the secret text
 */
function parseJsonSetting(setting: string, text: string): JsonFields {
  try {
    return JsonFields.ofBody(Buffer.from(text), setting)
  } catch (error) {
    const example = `{"${setting === 'initAuthenticationUser' ? 'username":"root","password' : 'accessKey":"inner","secretKey'}":"..."}`
    throw new MqError(
      'badSetting',
      `${setting} must be a JSON object such as ${example}: ${messageOf(error).slice(0, 60)}`,
      { cause: error },
    )
  }
}

function requiredField(setting: string, fields: JsonFields, name: string): string {
  const text = fields.optionalText(name)
  if (text) return text
  throw new MqError('badSetting', `${setting} must have ${name}`)
}
