import { Caller, type CallerSource } from '../../../../access/caller.ts'
import { topicAccess } from '../../../../auth/accesses.ts'
import type { DeviceNames } from '../../../../auth/mqtt-filter.ts'
import { decidingEntry, type TypedEntry } from '../../../../auth/policy.ts'
import type { Principal } from '../../../../auth/principal.ts'
import { hasMessagingEntry, VHOST_OPERATIONS } from '../../../../auth/vhost-policies.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { DEFAULT_VHOST, TOPIC_EXCHANGE } from '../../../amqp/model/types/definitions.ts'
import { type BridgePermit, mayReadOrigin, routingKeyOfName } from '../types/foreign.ts'
import type { DeviceAccounts } from './device-accounts.ts'
import {
  type DeviceAction,
  type DeviceRule,
  decidingRule,
  NO_RULES,
  patternsFor,
  rulesIn,
  sectionOf,
} from './device-rules.ts'

const RESERVED_TOPICS = /^\$(SYS|share)(\/|$)/

/** The MQTT topic on which a Mosquitto bridge reports whether it is connected. */
const BRIDGE_STATE_TOPIC = /^\$SYS\/broker\/connection\/([^/]+)\/state$/

const SHARED_EXCHANGE = { kind: 'exchange', vhost: DEFAULT_VHOST, name: TOPIC_EXCHANGE } as const

/** What one MQTT client may do. Each check uses the current users and rules, so changes apply to open connections. */
export class DevicePermit implements BridgePermit, DeviceNames {
  /** Empty for an anonymous client. */
  readonly user: string
  readonly clientId: string
  /** The client's identity for quotas and the log. */
  readonly caller: Caller
  readonly #accounts: DeviceAccounts
  readonly #source: CallerSource
  /** The device user's password hash at the time of the login. */
  readonly #hash: string | undefined
  /** Set if the client's user is a user of the other protocols rather than a device user. */
  #principal: Principal | undefined
  /** Whether the client has a user name that neither a password nor a certificate can verify. */
  readonly #isUnproven: boolean
  #isRevoked: boolean
  #revision = -1
  /** The ACL rules of the client's user. Undefined if no rules are in force. */
  #userRules: readonly DeviceRule[] | undefined
  #patterns = NO_RULES
  #examinedPolicies: Principal['policies']
  #hasTopicDeny = false

  /**
   * @param principal the client's user, unless it is a device or anonymous
   * @param mustBeBrokerUser whether the permit is invalid without `principal`, or if a device has its name
   */
  constructor(
    accounts: DeviceAccounts,
    source: CallerSource,
    { clientId, user }: DeviceNames,
    principal: Principal | undefined,
    mustBeBrokerUser = false,
  ) {
    const { access, settings } = accounts.parts
    this.user = user
    this.clientId = clientId
    this.#accounts = accounts
    this.#source = source
    this.#hash = accounts.passwordHashOf(user)
    this.#principal = principal
    this.#isUnproven =
      user !== '' && !this.#principal && this.#hash === undefined && settings.mqttCertificateUser === 'none'
    this.#isRevoked =
      principal?.refusal(source.ip) !== undefined ||
      (mustBeBrokerUser && (!principal || this.#hash !== undefined))
    // Use an empty secret, which no real user has, so a device never gets a same-named broker user's policies.
    const named = user === '' ? undefined : { name: user, secret: '' }
    this.caller = new Caller(access, source, this.#principal ?? named)
  }

  /** Turns false for good if the user is deleted, disabled or gets a new password. Nothing is allowed then. */
  get isValid(): boolean {
    if (this.#principal) this.#refreshPrincipal(this.#principal)
    if (this.#revision !== this.#accounts.revision) this.#reload()
    if (this.#isUnproven && !this.#accounts.trustsNames) this.#isRevoked = true
    return !this.#isRevoked && (this.user !== '' || this.#accounts.allowsAnonymous)
  }

  /** Whether the client has a token that has expired. */
  get hasExpired(): boolean {
    const expiresMs = this.#principal?.token?.expiresMs
    return expiresMs !== undefined && expiresMs <= this.#accounts.parts.broker.host.clock.nowMs()
  }

  /** Whether the client may publish to an MQTT topic, also as a will. Logs a refusal. */
  mayPublish(topic: string): boolean {
    if (this.may('write', topic)) return true
    this.caller.logRefusal(`${this.#clientDescription} may not publish to '${topic.slice(0, 200)}'`)
    return false
  }

  /** Whether the client may get a message. Ask for each delivery: a filter can be wider than the permission. */
  mayReceive(topic: string, message: QueueMessage): boolean {
    if (!this.may('read', topic)) return false
    if (mayReadOrigin(this, message)) return !this.#isWithheld(topic, message.exchange)
    if (message.exchange === 'topic') this.#accounts.bridge?.countMissed(this, topic)
    return false
  }

  /** Whether a Deny for a log topic or for `amq.topic` applies. `mqttTopicUser` counts only for foreign messages. */
  #isWithheld(name: string, origin: string): boolean {
    const user = origin === '' ? this.#principal : this.#foreignUser()
    if (!user?.policies) return false
    const { accounts } = this.#accounts.parts
    if (
      origin === 'both' &&
      accounts.rightsOf(user).byPolicy('read', SHARED_EXCHANGE, this.#source.ip) === false
    )
      return true
    if (!this.#deniesSomeTopic(user)) return false
    return this.#accounts.bridge?.isTopicDenied(user.policies, name, this.#source.ip) === true
  }

  get deniesSomeTopic(): boolean {
    const user = this.#foreignUser()
    return user !== undefined && this.#deniesSomeTopic(user)
  }

  get topicUser(): string {
    return this.#foreignUser()?.name ?? ''
  }

  /** A Deny of `mqttTopicUser` counts as missing, because devices share that user only for their crossings. */
  topicPermission(topic: string, action: 'Pub' | 'Sub'): 'allowed' | 'missing' | 'denied' {
    if (this.topicRefusal(topic, action) === undefined) return 'allowed'
    return this.#principal?.denies?.(topicAccess(topic, [action]), this.#source.ip) ? 'denied' : 'missing'
  }

  /** Whether the client may subscribe. As Mosquitto's clients expect, filters with wildcards are not refused. */
  maySubscribe(filter: string): boolean {
    if (this.isValid && (/[+#]/.test(filter) || !this.#isDenied('read', filter))) return true
    this.caller.logRefusal(`${this.#clientDescription} may not subscribe to '${filter.slice(0, 200)}'`)
    return false
  }

  /** Whether the client may resume, replace or discard a session of `owner`. Anyone may if the owner is anonymous. */
  mayResume(owner: string): boolean {
    if (owner === this.user || owner === '' || !this.#accounts.parts.settings.mqttSessionsArePrivate)
      return true
    this.caller.logRefusal(`${this.#clientDescription} may not take over the session of user '${owner}'`)
    const entry = { request: 'CONNECT', subject: `User:${owner}`, details: `clientId=${this.clientId}` }
    this.caller.audit({ ...entry, outcome: 'refused' }, 'messages')
    return false
  }

  get hasOpenTopics(): boolean {
    return !this.#accounts.parts.access.authority && this.#accounts.isGuarded
  }

  /** Whether the client may write or read a log topic. Logs a refusal. */
  mayUseTopic(topic: string, action: 'Pub' | 'Sub'): boolean {
    if (!this.isValid) return false
    const refusal = this.topicRefusal(topic, action)
    if (refusal) this.caller.logRefusal(`${this.#clientDescription} ${refusal}`)
    return !refusal
  }

  /** Describes the permission that a valid client lacks for a log topic. Undefined if it lacks none. */
  topicRefusal(topic: string, action: 'Pub' | 'Sub'): string | undefined {
    if (!this.#accounts.parts.access.authority) return undefined
    const [user, access, { claimed, ip }] = [this.#foreignUser(), topicAccess(topic, [action]), this.#source]
    if (user?.mayDo(access, ip) && (claimed === undefined || user.mayDo(access, claimed))) return undefined
    const advice = this.#principal ? '' : ': grant it to the user of the setting mqttTopicUser'
    return `needs ${action} for Topic:${topic}${advice}`
  }

  mayUseExchange(action: DeviceAction, key: string): boolean {
    if (!this.isValid) return false
    // Without AMQP users anyone can use the exchange, so allow it only if MQTT is unprotected too.
    if (this.#accounts.parts.accounts.hasOnlyGuest) return !this.#accounts.isGuarded
    const user = this.#foreignUser()
    return user !== undefined && this.#mayRoute(user, action, key)
  }

  may(action: DeviceAction, topic: string): boolean {
    if (!this.isValid) return false
    const rule = this.ruleFor(action, topic)
    const decision = this.policyFor(action, topic)?.entry.decision
    if (decision === 'Deny') return false
    const isAllowed = rule
      ? rule.access !== 'deny'
      : decision === 'Allow' || this.#mayWithoutRule(action, topic)
    if (action === 'read' || topic[0] !== '$' || !RESERVED_TOPICS.test(topic)) return isAllowed
    const bridge = BRIDGE_STATE_TOPIC.exec(topic)?.[1]
    return bridge !== undefined && (isAllowed || (!rule && bridge === this.clientId))
  }

  /** Finds the deciding `Mqtt:` policy of a broker user. A Deny of a policy or of a rule wins over any Allow. */
  policyFor(action: DeviceAction, name: string): TypedEntry | undefined {
    const policies = this.#principal?.policies
    if (!policies || !hasMessagingEntry(policies)) return undefined
    const { anyOf } = VHOST_OPERATIONS[action]
    return decidingEntry(policies, { resource: { type: 'Mqtt', name }, anyOf }, this.#source.ip)
  }

  /** Finds the deciding ACL rule, without reloading the rules. As in Mosquitto, user rules precede patterns. */
  ruleFor(action: DeviceAction, topic: string): DeviceRule | undefined {
    if (!this.#userRules || this.#principal?.isSuper) return undefined
    return decidingRule(this.#userRules, action, topic) ?? decidingRule(this.#patterns, action, topic, this)
  }

  /** Cached, because each delivery asks. */
  #deniesSomeTopic(user: Principal): boolean {
    const { policies } = user
    if (policies !== this.#examinedPolicies)
      this.#hasTopicDeny = user.deniesSomeTopic?.(['Sub'], this.#source.ip) === true
    this.#examinedPolicies = policies
    return this.#hasTopicDeny
  }

  #isDenied(action: DeviceAction, topic: string): boolean {
    return (
      this.ruleFor(action, topic)?.access === 'deny' ||
      this.policyFor(action, topic)?.entry.decision === 'Deny'
    )
  }

  get #clientDescription(): string {
    return `client '${this.clientId.slice(0, 200)}' ${this.user === '' ? 'without a user' : `of user '${this.user}'`}`
  }

  /** The permission if no ACL rule matches. A broker user gets its rights on `amq.topic`, which MQTT shares. */
  #mayWithoutRule(action: DeviceAction, topic: string): boolean {
    const user = this.#principal
    if (!user) return !this.#userRules
    if (this.#userRules || user.isSuper) return user.isSuper
    return this.#mayRoute(user, action, routingKeyOfName(topic))
  }

  #mayRoute(user: Principal, action: DeviceAction, key: string): boolean {
    const rights = this.#accounts.parts.accounts.rightsOf(user)
    return (
      rights.may(action, SHARED_EXCHANGE, this.#source.ip) &&
      rights.mayRoute(action, DEFAULT_VHOST, TOPIC_EXCHANGE, key)
    )
  }

  /** Returns the user whose permissions apply to this client in the other protocols. */
  #foreignUser(): Principal | undefined {
    const { accounts, settings } = this.#accounts.parts
    const user = this.#principal ?? accounts.principal(settings.mqttTopicUser)
    return user?.refusal(this.#source.ip) === undefined ? user : undefined
  }

  #reload(): void {
    const accounts = this.#accounts
    const { rules } = accounts.tables
    this.#revision = accounts.revision
    this.#isRevoked ||= accounts.passwordHashOf(this.user) !== this.#hash
    // A provider can name its users freely, so a token gets the rules of a name only through an external user.
    const section =
      this.#principal?.token?.hasExternalUser === false ? undefined : rules.get(sectionOf(this.user))
    this.#userRules = accounts.hasRules ? rulesIn(section) : undefined
    this.#patterns = patternsFor(accounts.patterns, this)
  }

  #refreshPrincipal(before: Principal): void {
    const user = before.token?.current() ?? this.#accounts.brokerUser(this.user)
    if (user === before) return
    this.#isRevoked ||= user?.secret !== before.secret || user.refusal(this.#source.ip) !== undefined
    this.#principal = user
    this.#revision = -1
  }
}
