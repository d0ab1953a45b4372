import { createPublicKey, type JsonWebKey, type KeyObject } from 'node:crypto'
import { MqError, messageOf } from '../../base/errors.ts'
import type { Host, Timer } from '../../base/host.ts'
import type { HttpGet } from '../../base/http-client.ts'
import { type IssuerSettings, isSafeUrl, readText } from './identity-file.ts'

/** A withdrawn key ends its logins within five minutes, even if one fetch is slow. */
const REFRESH_MS = 4 * 60_000

/** The shortest time between two fetches. Clients cause them with unknown key ids. */
const PAUSE_MS = 10_000

const FETCH_MS_MAX = 5000
const RESPONSE_BYTES_MAX = 256 * 1024

export interface SigningKey {
  readonly jwk: JsonWebKey
  readonly key: KeyObject
  isWithdrawn: boolean
}

export interface KeyParts extends Pick<Host, 'clock' | 'disk' | 'log'> {
  readonly get: HttpGet
  /** Called when the keys have changed, so that they can be stored. */
  readonly onChange: () => void
}

/** The public keys of one issuer. They stay in use while the issuer is down. */
export class IssuerKeys {
  /** Why the last fetch has failed. */
  problem: string | undefined
  readonly #parts: KeyParts
  readonly #settings: IssuerSettings
  /** By a text that identifies the key. */
  #keys = new Map<string, SigningKey>()
  #fetching: Promise<void> | undefined
  #nextFetchMs = Number.NEGATIVE_INFINITY
  #timer: Timer | undefined
  #request: AbortController | undefined
  #isClosed = false

  /**
   * @param known the keys from before a restart
   * @throws MqError badSetting if `keyFile` has no key
   */
  constructor(parts: KeyParts, settings: IssuerSettings, known: readonly JsonWebKey[]) {
    this.#parts = parts
    this.#settings = settings
    this.#replace(settings.keyFile ? keysInFile(parts, settings.keyFile) : known)
  }

  get all(): SigningKey[] {
    return [...this.#keys.values()]
  }

  /** Returns the keys that can have this id, after a fetch if there are none. @throws MqError busy */
  async withId(id: unknown): Promise<SigningKey[]> {
    const find = (): SigningKey[] => this.all.filter(({ jwk }) => (jwk.kid ?? id) === (id ?? jwk.kid))
    if (find().length === 0)
      await (this.#parts.clock.monoMs() >= this.#nextFetchMs ? this.refresh() : this.#fetching)
    if (this.#keys.size === 0 && this.problem !== undefined)
      throw new MqError('busy', `the keys of ${this.#settings.url} are not known yet; try again`)
    return find()
  }

  /** Fetches the keys now, and from then on regularly. Never rejects. */
  refresh(): Promise<void> {
    this.#fetching ??= this.#refresh().finally(() => {
      this.#fetching = undefined
    })
    return this.#fetching
  }

  /** Ends all logins of this issuer. */
  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
    this.#request?.abort()
    for (const key of this.#keys.values()) key.isWithdrawn = true
  }

  async #refresh(): Promise<void> {
    const { clock, log, onChange } = this.#parts
    const { keyFile, url: issuer } = this.#settings
    this.#timer?.cancel()
    this.#nextFetchMs = clock.monoMs() + PAUSE_MS
    try {
      const jwks = keyFile ? keysInFile(this.#parts, keyFile) : await this.#fetch()
      if (!this.#isClosed && this.#replace(jwks)) onChange()
      this.problem = undefined
    } catch (error) {
      const problem = messageOf(error) || 'the connection has failed'
      if (problem !== this.problem && !this.#isClosed)
        log.warn(
          { issuer, error: problem },
          'could not get the keys of an identity provider; the known ones stay in use',
        )
      this.problem = problem
    }
    if (!this.#isClosed)
      this.#timer = clock.after(this.problem === undefined ? REFRESH_MS : PAUSE_MS, () => void this.refresh())
  }

  async #fetch(): Promise<readonly JsonWebKey[]> {
    const { keys } = await this.#getJson(this.#settings.jwksUrl ?? (await this.#discoverJwksUrl()))
    if (!Array.isArray(keys)) throw new Error('the response has no list of keys')
    return keys
  }

  async #discoverJwksUrl(): Promise<string> {
    const { url } = this.#settings
    const { issuer, jwks_uri: found } = await this.#getJson(
      `${url.replace(/\/$/, '')}/.well-known/openid-configuration`,
    )
    if (issuer !== url)
      throw new Error(`the provider calls itself ${String(issuer).slice(0, 200)}. Use that as url`)
    if (typeof found !== 'string' || !isSafeUrl(found))
      throw new Error('its jwks_uri does not begin with https://')
    return found
  }

  async #getJson(url: string): Promise<Readonly<Record<string, unknown>>> {
    const { clock, get } = this.#parts
    if (this.#isClosed) throw new Error('the server has stopped')
    const request = new AbortController()
    const timer = clock.after(FETCH_MS_MAX, () => request.abort())
    this.#request = request
    const options = {
      headers: { accept: 'application/json' },
      bytesMax: RESPONSE_BYTES_MAX,
      signal: request.signal,
    }
    const { body, status } = await get(new URL(url), options)
      .catch((error: unknown) => {
        throw request.signal.aborted
          ? new Error(`${url} does not respond within ${FETCH_MS_MAX / 1000} s`)
          : error
      })
      .finally(() => timer.cancel())
    if (status !== 200) throw new Error(`${url} responds with status ${status}`)
    if (!body.toString().trimStart().startsWith('{')) throw new Error(`${url} does not respond with JSON`)
    return JSON.parse(body.toString())
  }

  /** @returns whether the keys have changed */
  #replace(jwks: readonly JsonWebKey[]): boolean {
    const before = this.#keys
    this.#keys = new Map()
    for (const jwk of jwks) {
      const key = signingKeyOf(jwk)
      const id = JSON.stringify([jwk?.kid, jwk?.alg, key?.export({ format: 'jwk' })])
      if (key) this.#keys.set(id, before.get(id) ?? { jwk, key, isWithdrawn: false })
    }
    for (const [id, key] of before) key.isWithdrawn = !this.#keys.has(id)
    return before.size !== this.#keys.size || [...before.values()].some(({ isWithdrawn }) => isWithdrawn)
  }
}

/** Undefined for a symmetric key, one for encryption, and an unknown type, which a key set may have beside others. */
function signingKeyOf(jwk: JsonWebKey): KeyObject | undefined {
  try {
    return jwk.use === 'enc' ? undefined : createPublicKey({ key: jwk, format: 'jwk' })
  } catch {
    return undefined
  }
}

/** Reads a JSON key set, or public keys and certificates in PEM. @throws MqError badSetting */
function keysInFile({ disk }: KeyParts, path: string): JsonWebKey[] {
  const text = readText(disk, path)
  try {
    const pems = text.replace(/^[ \t]+/gm, '').match(/-----BEGIN [^-]+-----[^-]+-----END [^-]+-----/g)
    const parsed = pems
      ? { keys: pems.map((pem) => createPublicKey(pem).export({ format: 'jwk' })) }
      : JSON.parse(text)
    const keys = (parsed.keys ?? [parsed]).filter(signingKeyOf)
    if (keys.length === 0) throw new Error('none can check a signature')
    return keys
  } catch (cause) {
    throw new MqError('badSetting', `${path} must have public keys, in PEM or as a JSON key set`, { cause })
  }
}
