import type { CallerSource } from '../../../../access/caller.ts'
import { VhostLogin } from '../../../../access/vhost-login.ts'
import { resumeLogin } from '../../../../auth/authority.ts'
import { hasJwtForm, isTokenKey, nameOfLoginKey } from '../../../../auth/identity.ts'
import { certifiedNameOf, type LoginProof, WRONG_CREDENTIALS } from '../../../../auth/login.ts'
import { MqError } from '../../../../base/errors.ts'
import type { TlsFacts } from '../../../../base/host.ts'
import { DeviceAccounts, type DeviceParts } from './device-accounts.ts'
import { DevicePasswordChecker } from './device-hash.ts'
import { DevicePermit } from './device-permit.ts'

/** The credentials that an MQTT client presents when it connects. */
export interface DeviceCredentials {
  readonly clientId: string
  readonly user?: string | undefined
  readonly password?: Buffer | undefined
  /** The name in a verified certificate. It replaces user and password. */
  readonly certifiedUser?: string | undefined
  readonly tls?: TlsFacts | undefined
}

const OFFLINE: CallerSource = { address: '', ip: '' }

/** Authenticates MQTT clients, and creates their permits. */
export class DeviceGate {
  readonly #accounts: DeviceAccounts
  readonly #passwordChecker: DevicePasswordChecker

  constructor(parts: DeviceParts) {
    this.#accounts = new DeviceAccounts(parts)
    this.#passwordChecker = new DevicePasswordChecker(parts.broker.host.clock, parts.accounts.keys)
  }

  /** Whether some clients are refused or restricted. */
  get isGuarded(): boolean {
    return this.#accounts.isGuarded
  }

  /** A warning for the operator if ACL rules name users, but no users exist to authenticate those names. */
  get nameWarning(): string | undefined {
    const accounts = this.#accounts
    if (accounts.hasUsers || !accounts.allowsAnonymous || !accounts.hasRulesForUsers) return undefined
    return accounts.trustsNames
      ? 'with mqttTrustUserNames, each MQTT client can take the rules of any user. Set mqttPasswordFile to prevent that'
      : 'MQTT has rules for users, but no users, so all clients are anonymous and these rules allow nothing. Set mqttPasswordFile, or mqttTrustUserNames=true to accept names without passwords as Mosquitto does'
  }

  /**
   * Authenticates a client.
   * @param isWanted whether the client still waits
   * @throws AccessDenied, which is logged; MqError busy
   */
  async logIn(
    source: CallerSource,
    claim: DeviceCredentials,
    isWanted: () => boolean,
  ): Promise<DevicePermit> {
    const accounts = this.#accounts
    const { settings } = accounts.parts
    await accounts.tables.startupImport
    // Wait for the ACL import: without its rules, a session would be denied its queued messages and lose them.
    if (settings.mqttAclFile !== '' && !accounts.tables.rules.isInForce)
      throw new MqError('busy', 'mqttAclFile is not imported yet')
    const proof = this.#namelessProofOf(claim)
    if (proof) return this.#logInAsBrokerUser(source, claim, proof, isWanted)
    // An unverifiable user name must not select rules, unless the operator has set `mqttTrustUserNames`.
    const user = accounts.hasUsers || accounts.trustsNames ? claim.certifiedUser || claim.user || '' : ''
    // Create the permit first, so that it notices a password change during the check.
    const permit = new DevicePermit(
      accounts,
      source,
      { user, clientId: claim.clientId },
      accounts.brokerUser(user),
    )
    if (isTokenKey(user)) throw permit.caller.deny(WRONG_CREDENTIALS)
    if ((user === '' || (await this.#verifyCredentials(user, source, claim, isWanted))) && permit.isValid)
      return permit
    throw permit.caller.deny(
      user === '' ? 'the client has no user. Give it one, or set mqttAllowAnonymous' : WRONG_CREDENTIALS,
    )
  }

  /** Returns a permit for a user that logged in earlier: for a stored will, an offline session or a tool. */
  permitOf(loginKey: string, clientId: string, source: CallerSource = OFFLINE): DevicePermit {
    const accounts = this.#accounts
    const user = nameOfLoginKey(loginKey)
    const principal = isTokenKey(loginKey)
      ? resumeLogin(accounts.parts.accounts, loginKey)
      : accounts.brokerUser(user)
    return new DevicePermit(accounts, source, { user, clientId }, principal, isTokenKey(loginKey))
  }

  /** Returns a proof that names the user by itself: a token, or a certificate for `certificateUser`. */
  #namelessProofOf({ certifiedUser, password, tls, user }: DeviceCredentials): LoginProof | undefined {
    const { accounts } = this.#accounts.parts
    if (certifiedUser) return undefined
    const text = password?.toString() ?? ''
    const isUnknown =
      this.#accounts.passwordHashOf(user ?? '') === undefined && !accounts.principal(user ?? '')
    if (accounts.tokens?.isToken(text) || (accounts.tokens?.hasIssuers && isUnknown && hasJwtForm(text)))
      return { user: '', password: text }
    const name = text === '' ? certifiedNameOf(accounts, tls) : undefined
    return name === undefined ? undefined : { user: name, isCertified: true }
  }

  async #logInAsBrokerUser(
    source: CallerSource,
    { clientId }: DeviceCredentials,
    proof: LoginProof,
    isWanted: () => boolean,
  ): Promise<DevicePermit> {
    const login = await VhostLogin.open({ ...this.#accounts.parts, isWanted }, source, proof)
    const permit = new DevicePermit(this.#accounts, source, { user: login.name, clientId }, login.user, true)
    if (permit.isValid) return permit
    throw login.caller.deny(`User:${login.name} has the name of a device user`)
  }

  async #verifyCredentials(
    user: string,
    source: CallerSource,
    { certifiedUser, password }: DeviceCredentials,
    isWanted: () => boolean,
  ): Promise<boolean> {
    if (this.#accounts.brokerUser(user)) {
      const proof = certifiedUser ? { isCertified: true as const } : { password: password?.toString() ?? '' }
      return (await VhostLogin.open({ ...this.#accounts.parts, isWanted }, source, { user, ...proof }))
        .isValid
    }
    if (certifiedUser || this.#accounts.trustsNames) return true
    const hash = this.#accounts.passwordHashOf(user)
    return (
      hash !== undefined && password !== undefined && this.#passwordChecker.matches(hash, password, isWanted)
    )
  }
}
