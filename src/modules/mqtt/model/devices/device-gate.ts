import type { CallerSource } from '../../../../access/caller.ts'
import { HostLogin } from '../../../../access/host-login.ts'
import { WRONG_CREDENTIALS } from '../../../../access/passwords.ts'
import { MqError } from '../../../../base/errors.ts'
import { DeviceAccounts, type DeviceParts } from './device-accounts.ts'
import { DeviceHashes } from './device-hash.ts'
import { DevicePermit } from './device-permit.ts'

/** What a client presents when it connects. */
export interface DeviceClaim {
  readonly clientId: string
  readonly user?: string | undefined
  readonly password?: Buffer | undefined
  /** The name in a verified certificate. It replaces user and password. */
  readonly certifiedUser?: string | undefined
}

const OFFLINE: CallerSource = { address: '', ip: '' }

/** The logins of MQTT clients. */
export class DeviceGate {
  readonly #accounts: DeviceAccounts
  readonly #hashes: DeviceHashes

  constructor(parts: DeviceParts) {
    this.#accounts = new DeviceAccounts(parts)
    this.#hashes = new DeviceHashes(parts.broker.host.clock, parts.accounts.keys)
  }

  /** Whether some clients are refused or restricted. */
  get isGuarded(): boolean {
    return this.#accounts.isGuarded
  }

  /** What the operator must know about rules for users, while there are no users. */
  get nameWarning(): string | undefined {
    const accounts = this.#accounts
    if (accounts.hasUsers || !accounts.allowsAnonymous || !accounts.hasRulesForUsers) return undefined
    return accounts.trustsNames
      ? 'with mqttTrustUserNames, each MQTT client can take the rules of any user. Set mqttPasswordFile to prevent that'
      : 'MQTT has rules for users, but no users, so all clients are anonymous and these rules allow nothing. Set mqttPasswordFile, or mqttTrustUserNames=true to accept names without passwords as Mosquitto does'
  }

  /**
   * @param isWanted whether the client still waits
   * @throws AccessDenied, which is logged; MqError busy
   */
  async logIn(source: CallerSource, claim: DeviceClaim, isWanted: () => boolean): Promise<DevicePermit> {
    const accounts = this.#accounts
    const { settings } = accounts.parts
    await accounts.tables.startupImport
    // without its rules, a session would lose its backlog
    if (settings.mqttAclFile !== '' && !accounts.tables.rules.isInForce)
      throw new MqError('busy', 'mqttAclFile is not imported yet')
    // a name that nothing can prove must not select rules, unless the operator has chosen that
    const user = accounts.hasUsers || accounts.trustsNames ? claim.certifiedUser || claim.user || '' : ''
    // the permit comes first, so that it notices a change of the password during the check
    const permit = new DevicePermit(accounts, source, { user, clientId: claim.clientId })
    if ((user === '' || (await this.#proves(user, source, claim, isWanted))) && permit.isValid) return permit
    throw permit.caller.deny(
      user === '' ? 'the client has no user. Give it one, or set mqttAllowAnonymous' : WRONG_CREDENTIALS,
    )
  }

  /** For a stored will, an offline session or a tool, whose user has logged in earlier. */
  permitOf(user: string, clientId: string, source: CallerSource = OFFLINE): DevicePermit {
    return new DevicePermit(this.#accounts, source, { user, clientId })
  }

  async #proves(
    user: string,
    source: CallerSource,
    { certifiedUser, password }: DeviceClaim,
    isWanted: () => boolean,
  ): Promise<boolean> {
    if (this.#accounts.brokerUser(user)) {
      const proof = certifiedUser ? { isCertified: true as const } : { password: password?.toString() ?? '' }
      return (await HostLogin.open({ ...this.#accounts.parts, isWanted }, source, { user, ...proof })).isValid
    }
    if (certifiedUser || this.#accounts.trustsNames) return true
    const hash = this.#accounts.hashOf(user)
    return hash !== undefined && password !== undefined && this.#hashes.matches(hash, password, isWanted)
  }
}
