import { createHash, type JsonWebKey } from 'node:crypto'
import { dirname } from 'node:path'
import { hasJwtForm, type SignOnSettings, TOKEN_LENGTH_MAX, unverifiedPartOf } from '../../auth/identity.ts'
import { TokenRefused, type TokenVerifier, type VerifiedToken } from '../../auth/tokens.ts'
import { readFile } from '../../base/atomic-file.ts'
import { messageOf } from '../../base/errors.ts'
import type { Host, Timer } from '../../base/host.ts'
import type { HttpGet } from '../../base/http-client.ts'
import { replaceWithoutBackupSync } from '../../base/lone-file.ts'
import type { IdentityProviders } from '../../broker/broker-parts.ts'
import { type IssuerSettings, readIdentityFile } from './identity-file.ts'
import { IssuerKeys } from './issuer-keys.ts'
import { type Issuer, verifyToken } from './verify-token.ts'

const CHECK_INTERVAL_MS = 10_000

export interface IssuerParts {
  readonly host: Pick<Host, 'clock' | 'disk' | 'log'>
  readonly get: HttpGet
  readonly identityFile: string
  /** Where the issuers' keys are kept, for a start while a provider is down. */
  readonly keysFile: string
}

/** The identity providers of `identityFile`. The file is read again when it changes; an invalid one changes nothing. */
export class Issuers implements TokenVerifier, IdentityProviders {
  signOn: SignOnSettings | undefined
  readonly #parts: IssuerParts
  #byUrl = new Map<string, Issuer>()
  #fileProblem: string | undefined
  #timer: Timer | undefined

  /** @throws MqError badSetting */
  constructor(parts: IssuerParts) {
    this.#parts = parts
    this.#read(this.#storedKeys())
  }

  get warning(): string {
    const ofKeys = [...this.#byUrl].flatMap(([url, { keys }]) =>
      keys.problem === undefined ? [] : `cannot get the keys of ${url}: ${keys.problem}`,
    )
    return [
      ...(this.#fileProblem === undefined ? [] : [`keeps its earlier issuers: ${this.#fileProblem}`]),
      ...ofKeys,
    ].join('; ')
  }

  get digest(): string {
    const all = [...this.#byUrl.values()].map(({ settings }) => ({ ...settings, keyFile: undefined }))
    return createHash('sha256').update(JSON.stringify(all)).digest('hex').slice(0, 16)
  }

  recognizes(text: string): boolean {
    return this.#issuerOf(text) !== undefined
  }

  async verify(token: string): Promise<VerifiedToken> {
    if (token.length > TOKEN_LENGTH_MAX)
      throw new TokenRefused(`it has more than ${TOKEN_LENGTH_MAX} characters`)
    if (!hasJwtForm(token)) throw new TokenRefused('it is not a signed JWT')
    const issuer = this.#issuerOf(token)
    if (!issuer) throw new TokenRefused('its claim iss is not the url of an issuer in identityFile')
    const verified = await verifyToken(issuer, token, this.#parts.host.clock)
    for (const {
      settings: { url, userPrefix },
    } of this.#byUrl.values())
      if (url !== issuer.settings.url && userPrefix !== '' && verified.name.startsWith(userPrefix))
        throw new TokenRefused('its user name begins with the userPrefix of another issuer')
    return verified
  }

  /** Fetches the keys, and starts to check the file for changes. */
  start(): void {
    for (const { keys } of this.#byUrl.values()) void keys.refresh()
    this.#watch()
  }

  /** Reads the file and fetches all keys now. */
  reload(): void {
    this.#readAgain()
    for (const { keys } of this.#byUrl.values()) void keys.refresh()
  }

  stop(): void {
    this.#timer?.cancel()
    for (const { keys } of this.#byUrl.values()) keys.close()
  }

  #issuerOf(text: string): Issuer | undefined {
    const { iss } = unverifiedPartOf(text, 'claims')
    return typeof iss === 'string' ? this.#byUrl.get(iss) : undefined
  }

  #watch(): void {
    this.#timer = this.#parts.host.clock.after(CHECK_INTERVAL_MS, () => {
      this.#readAgain()
      this.#watch()
    })
  }

  #readAgain(): void {
    const { log } = this.#parts.host
    try {
      for (const { keys, settings } of this.#read(this.#keysBySource())) {
        log.info({ issuer: settings.url }, 'identityFile has new settings for an issuer')
        void keys.refresh()
      }
      this.#fileProblem = undefined
    } catch (error) {
      if (messageOf(error) !== this.#fileProblem)
        log.error({ error: messageOf(error) }, 'identityFile is invalid; keeping the previous issuers')
      this.#fileProblem = messageOf(error)
    }
  }

  /** Replaces the issuers whose settings have changed, which ends their logins. @returns the new issuers */
  #read(knownKeys: Readonly<Record<string, JsonWebKey[]>>): Issuer[] {
    const { get, host, identityFile } = this.#parts
    const { issuers, signOn } = readIdentityFile(host.disk, identityFile)
    const parts = {
      clock: host.clock,
      disk: host.disk,
      log: host.log,
      get,
      onChange: () => this.#storeKeys(),
    }
    const before = [...this.#byUrl.values()]
    const next = issuers.map(
      (settings) =>
        before.find((each) => JSON.stringify(each.settings) === JSON.stringify(settings)) ?? {
          settings,
          keys: new IssuerKeys(parts, settings, knownKeys[sourceOf(settings)] ?? []),
        },
    )
    for (const issuer of before) if (!next.includes(issuer)) issuer.keys.close()
    this.#byUrl = new Map(next.map((issuer) => [issuer.settings.url, issuer]))
    this.signOn = signOn
    return next.filter((issuer) => !before.includes(issuer))
  }

  #keysBySource(): Record<string, JsonWebKey[]> {
    const fetched = [...this.#byUrl.values()].filter(({ settings }) => !settings.keyFile)
    return Object.fromEntries(
      fetched.map(({ keys, settings }) => [sourceOf(settings), keys.all.map(({ jwk }) => jwk)]),
    )
  }

  #storedKeys(): Record<string, JsonWebKey[]> {
    const { host, keysFile } = this.#parts
    try {
      const stored = Object.entries(JSON.parse(readFile(host.disk, keysFile)?.toString() ?? '{}'))
      return Object.fromEntries(
        stored.filter((each): each is [string, JsonWebKey[]] => Array.isArray(each[1])),
      )
    } catch (error) {
      host.log.warn(
        { path: keysFile, error: messageOf(error) },
        'the stored keys of issuers are damaged; fetching them',
      )
      return {}
    }
  }

  #storeKeys(): void {
    const { host, keysFile } = this.#parts
    try {
      host.disk.mkdirSync(dirname(keysFile))
      replaceWithoutBackupSync(host.disk, keysFile, Buffer.from(JSON.stringify(this.#keysBySource())))
    } catch (error) {
      host.log.warn(
        { path: keysFile, error: messageOf(error) },
        'could not store the keys of issuers for the next start',
      )
    }
  }
}

function sourceOf({ jwksUrl, url }: IssuerSettings): string {
  return jwksUrl ?? url
}
