import { Caller, type CallerSource } from '../../../../access/caller.ts'
import { topicAccess } from '../../../../auth/accesses.ts'
import type { Principal } from '../../../../auth/authority.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { DEFAULT_HOST, TOPIC_EXCHANGE } from '../../../amqp/model/types/definitions.ts'
import { type ForeignPermit, keyOfName, mayReadOrigin } from '../types/foreign.ts'
import type { DeviceAccounts } from './device-accounts.ts'
import {
  type DeviceAction,
  type DeviceNames,
  type DeviceRule,
  decidingRule,
  NO_RULES,
  patternsFor,
  rulesIn,
  sectionOf,
} from './device-rules.ts'

const RESERVED = /^\$(SYS|share)(\/|$)/

/** Where a Mosquitto bridge reports whether it is connected. */
const BRIDGE_STATE = /^\$SYS\/broker\/connection\/([^/]+)\/state$/

/** What one MQTT client may do. Each check uses the present users and rules, so changes apply to open connections. */
export class DevicePermit implements ForeignPermit, DeviceNames {
  /** Empty for an anonymous client. */
  readonly user: string
  readonly clientId: string
  /** For quotas and the log. */
  readonly caller: Caller
  readonly #accounts: DeviceAccounts
  readonly #source: CallerSource
  /** The hash of a device user at the login. */
  readonly #hash: string | undefined
  /** Set for a user of the other protocols. */
  #principal: Principal | undefined
  /** Whether it has a name, but neither a password nor a certificate can prove that name. */
  readonly #isUnproven: boolean
  #hasEnded: boolean
  #revision = -1
  /** Undefined if no rules are in force. */
  #own: readonly DeviceRule[] | undefined
  #patterns = NO_RULES

  constructor(accounts: DeviceAccounts, source: CallerSource, { clientId, user }: DeviceNames) {
    const { access, settings } = accounts.parts
    this.user = user
    this.clientId = clientId
    this.#accounts = accounts
    this.#source = source
    this.#hash = accounts.hashOf(user)
    this.#principal = accounts.brokerUser(user)
    this.#isUnproven =
      user !== '' && !this.#principal && this.#hash === undefined && settings.mqttCertificateUser === 'none'
    this.#hasEnded = this.#principal?.refusal(source.ip) !== undefined
    // no user has an empty secret, so a device never gets the policies of a user with its name
    const named = user === '' ? undefined : { name: user, secret: '' }
    this.caller = new Caller(access, source, this.#principal ?? named)
  }

  /** False for good when the user was deleted or disabled, or has another password. Nothing is allowed then. */
  get isValid(): boolean {
    if (this.#revision !== this.#accounts.revision) this.#reload()
    if (this.#principal) this.#renew(this.#principal)
    if (this.#isUnproven && !this.#accounts.trustsNames) this.#hasEnded = true
    return !this.#hasEnded && (this.user !== '' || this.#accounts.allowsAnonymous)
  }

  /** Also for a will. Logs a refusal. */
  mayPublish(topic: string): boolean {
    if (this.may('write', topic)) return true
    this.caller.logRefusal(`${this.#title} may not publish to '${topic.slice(0, 200)}'`)
    return false
  }

  /** Must be asked for each delivery, because a filter can be wider than the permission. */
  mayReceive(topic: string, message: QueueMessage): boolean {
    return this.may('read', topic) && mayReadOrigin(this, message)
  }

  /** Refuses only a single topic that a rule denies: clients of Mosquitto expect that wider filters are accepted. */
  maySubscribe(filter: string): boolean {
    if (this.isValid && (/[+#]/.test(filter) || this.ruleFor('read', filter)?.access !== 'deny')) return true
    this.caller.logRefusal(`${this.#title} may not subscribe to '${filter.slice(0, 200)}'`)
    return false
  }

  /** Whether the client may resume, replace or discard a session of this user. An anonymous one reserves no client id. */
  mayResume(owner: string): boolean {
    if (owner === this.user || owner === '' || !this.#accounts.parts.settings.mqttSessionsArePrivate)
      return true
    this.caller.logRefusal(`${this.#title} may not take over the session of user '${owner}'`)
    const entry = { request: 'CONNECT', subject: `User:${owner}`, details: `clientId=${this.clientId}` }
    this.caller.audit({ ...entry, outcome: 'refused' }, 'messages')
    return false
  }

  get hasOpenTopics(): boolean {
    return !this.#accounts.parts.access.authority && this.#accounts.isGuarded
  }

  /** Logs a refusal. */
  mayUseTopic(topic: string, action: 'Pub' | 'Sub'): boolean {
    if (!this.isValid) return false
    const refusal = this.topicRefusal(topic, action)
    if (refusal) this.caller.logRefusal(`${this.#title} ${refusal}`)
    return !refusal
  }

  /** Returns what a valid client lacks for a topic of the other protocols. */
  topicRefusal(topic: string, action: 'Pub' | 'Sub'): string | undefined {
    if (!this.#accounts.parts.access.authority) return undefined
    const [user, access, { claimed, ip }] = [this.#foreignUser(), topicAccess(topic, [action]), this.#source]
    if (user?.mayDo(access, ip) && (claimed === undefined || user.mayDo(access, claimed))) return undefined
    const advice = this.#principal ? '' : ': grant it to the user of the setting mqttTopicUser'
    return `needs ${action} for Topic:${topic}${advice}`
  }

  mayUseExchange(action: DeviceAction, key: string): boolean {
    if (!this.isValid) return false
    // anyone can use an exchange without users
    if (this.#accounts.parts.accounts.isOpen) return !this.#accounts.isGuarded
    const user = this.#foreignUser()
    return user !== undefined && this.#mayRoute(user, action, key)
  }

  may(action: DeviceAction, topic: string): boolean {
    if (!this.isValid) return false
    const rule = this.ruleFor(action, topic)
    const isAllowed = rule ? rule.access !== 'deny' : this.#mayWithoutRule(action, topic)
    if (action === 'read' || topic[0] !== '$' || !RESERVED.test(topic)) return isAllowed
    const bridge = BRIDGE_STATE.exec(topic)?.[1]
    return bridge !== undefined && (isAllowed || (!rule && bridge === this.clientId))
  }

  /** As in Mosquitto, the rules of the user come before the patterns. It uses the rules of the last check. */
  ruleFor(action: DeviceAction, topic: string): DeviceRule | undefined {
    if (!this.#own || this.#principal?.isSuper) return undefined
    return decidingRule(this.#own, action, topic) ?? decidingRule(this.#patterns, action, topic, this)
  }

  get #title(): string {
    return `client '${this.clientId.slice(0, 200)}' ${this.user === '' ? 'without a user' : `of user '${this.user}'`}`
  }

  /** MQTT shares its messages with `amq.topic`, so a user of the other protocols gets no more than it has there. */
  #mayWithoutRule(action: DeviceAction, topic: string): boolean {
    const user = this.#principal
    if (!user) return !this.#own
    if (this.#own || user.isSuper) return user.isSuper
    return this.#mayRoute(user, action, keyOfName(topic))
  }

  #mayRoute(user: Principal, action: DeviceAction, key: string): boolean {
    const rights = this.#accounts.parts.accounts.rightsOf(user)
    return (
      rights.may(action, DEFAULT_HOST, TOPIC_EXCHANGE) &&
      rights.mayRoute(action, DEFAULT_HOST, TOPIC_EXCHANGE, key)
    )
  }

  /** Whose permissions apply in the other protocols. */
  #foreignUser(): Principal | undefined {
    const { accounts, settings } = this.#accounts.parts
    const user = this.#principal ?? accounts.principal(settings.mqttTopicUser)
    return user?.refusal(this.#source.ip) === undefined ? user : undefined
  }

  #reload(): void {
    const accounts = this.#accounts
    const { rules } = accounts.tables
    this.#revision = accounts.revision
    this.#hasEnded ||= accounts.hashOf(this.user) !== this.#hash
    this.#own = accounts.hasRules ? rulesIn(rules.get(sectionOf(this.user))) : undefined
    this.#patterns = patternsFor(accounts.patterns, this)
  }

  #renew(before: Principal): void {
    const user = this.#accounts.brokerUser(this.user)
    if (user === before) return
    this.#hasEnded ||= user?.secret !== before.secret || user.refusal(this.#source.ip) !== undefined
    this.#principal = user
  }
}
