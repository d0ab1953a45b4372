import type { AccessControl } from '../../../../access/access-control.ts'
import type { Principal } from '../../../../auth/principal.ts'
import type { VhostAccounts } from '../../../../auth/vhost-accounts.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { mqttModel } from '../mqtt-model.ts'
import type { ProtocolBridge } from '../types/protocol-bridge.ts'
import { type DeviceRule, NO_RULES, PATTERNS_SECTION, rulesIn, sectionOf } from './device-rules.ts'
import type { DeviceSettings } from './device-settings.ts'
import type { DeviceTables } from './device-tables.ts'

export interface DeviceParts {
  readonly access: AccessControl
  readonly accounts: VhostAccounts
  readonly broker: Broker
  readonly settings: DeviceSettings
}

/** The current users and ACL rules for MQTT clients, shared by all permits (docs/mqtt/security.md). */
export class DeviceAccounts<Parts extends Omit<DeviceParts, 'access'> = DeviceParts> {
  readonly parts: Parts
  #patternText: string | undefined
  #patterns = NO_RULES
  readonly tables: DeviceTables

  constructor(parts: Parts) {
    this.tables = parts.broker.feature(mqttModel).devices
    this.parts = parts
  }

  /** A counter that grows with each change of the device users or the rules. */
  get revision(): number {
    const { passwords, rules } = this.tables
    return passwords.revision + rules.revision
  }

  get bridge(): ProtocolBridge | undefined {
    return this.parts.broker.feature(mqttModel).sessions.bridge
  }

  get hasUsers(): boolean {
    const { accounts, settings } = this.parts
    if (settings.mqttPasswordFile !== '' || settings.mqttCertificateUser !== 'none') return true
    return this.tables.passwords.isInForce || !accounts.hasOnlyGuest
  }

  get hasRules(): boolean {
    return this.tables.rules.isInForce || this.parts.settings.mqttAclFile !== ''
  }

  get allowsAnonymous(): boolean {
    const { mqttAllowAnonymous } = this.parts.settings
    return mqttAllowAnonymous === 'auto' ? !this.hasUsers : mqttAllowAnonymous === 'true'
  }

  /** Whether a client's user name is accepted without a password or certificate. */
  get trustsNames(): boolean {
    return this.parts.settings.mqttTrustUserNames && !this.hasUsers && this.allowsAnonymous
  }

  /** Whether any rule depends on a user name. */
  get hasRulesForUsers(): boolean {
    for (const section of this.tables.rules.names())
      if (section !== PATTERNS_SECTION && section !== sectionOf('')) return true
    return this.patterns.some(({ filter }) => filter.includes('%u'))
  }

  get isGuarded(): boolean {
    return this.hasRules || this.hasUsers || !this.allowsAnonymous
  }

  get patterns(): readonly DeviceRule[] {
    const text = this.tables.rules.get(PATTERNS_SECTION)
    if (text !== this.#patternText) this.#patterns = rulesIn(text)
    this.#patternText = text
    return this.#patterns
  }

  passwordHashOf(user: string): string | undefined {
    return user === '' ? undefined : this.tables.passwords.get(user)
  }

  /** Finds a user of the other protocols, unless a device user has that name. AMQP's built-in guest does not count. */
  brokerUser(user: string): Principal | undefined {
    const { accounts } = this.parts
    return accounts.hasOnlyGuest || this.passwordHashOf(user) !== undefined
      ? undefined
      : accounts.principal(user)
  }
}
