import type { AccessControl } from '../../../../access/access-control.ts'
import type { Principal } from '../../../../auth/authority.ts'
import type { HostAccounts } from '../../../../auth/host-accounts.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { mqttModel } from '../mqtt-model.ts'
import { type DeviceRule, NO_RULES, PATTERNS, rulesIn, sectionOf } from './device-rules.ts'
import type { DeviceSettings } from './device-settings.ts'
import type { DeviceTables } from './device-tables.ts'

export interface DeviceParts {
  readonly access: AccessControl
  readonly accounts: HostAccounts
  readonly broker: Broker
  readonly settings: DeviceSettings
}

/** The present users and rules of MQTT clients, which all permits share (docs/mqtt/security.md). */
export class DeviceAccounts {
  readonly parts: DeviceParts
  #patternText: string | undefined
  #patterns = NO_RULES
  readonly tables: DeviceTables

  constructor(parts: DeviceParts) {
    this.tables = parts.broker.feature(mqttModel).devices
    this.parts = parts
  }

  /** Changes with the device users and the rules. */
  get revision(): number {
    const { passwords, rules } = this.tables
    return passwords.revision + rules.revision
  }

  get hasUsers(): boolean {
    const { accounts, settings } = this.parts
    if (settings.mqttPasswordFile !== '' || settings.mqttCertificateUser !== 'none') return true
    return this.tables.passwords.isInForce || !accounts.isOpen
  }

  get hasRules(): boolean {
    return this.tables.rules.isInForce || this.parts.settings.mqttAclFile !== ''
  }

  get allowsAnonymous(): boolean {
    const { mqttAllowAnonymous } = this.parts.settings
    return mqttAllowAnonymous === 'auto' ? !this.hasUsers : mqttAllowAnonymous === 'true'
  }

  /** Whether a client is the user that it names, without a proof. */
  get trustsNames(): boolean {
    return this.parts.settings.mqttTrustUserNames && !this.hasUsers && this.allowsAnonymous
  }

  /** Whether a rule depends on the name of a user. */
  get hasRulesForUsers(): boolean {
    for (const section of this.tables.rules.names())
      if (section !== PATTERNS && section !== sectionOf('')) return true
    return this.patterns.some(({ filter }) => filter.includes('%u'))
  }

  get isGuarded(): boolean {
    return this.hasRules || this.hasUsers || !this.allowsAnonymous
  }

  get patterns(): readonly DeviceRule[] {
    const text = this.tables.rules.get(PATTERNS)
    if (text !== this.#patternText) this.#patterns = rulesIn(text)
    this.#patternText = text
    return this.#patterns
  }

  hashOf(user: string): string | undefined {
    return user === '' ? undefined : this.tables.passwords.get(user)
  }

  /** Returns a user of the other protocols, unless a device user has its name. AMQP's built-in guest is none. */
  brokerUser(user: string): Principal | undefined {
    const { accounts } = this.parts
    return accounts.isOpen || this.hashOf(user) !== undefined ? undefined : accounts.principal(user)
  }
}
