import { createHmac, type Hmac } from 'node:crypto'

/** Fields of a signed request (RocketMQ SessionCredentials). */
export const ACCESS_KEY = 'AccessKey'
export const SIGNATURE = 'Signature'
export const SECURITY_TOKEN = 'SecurityToken'

/** Marks a request that checks the login of a person or an agent. Only TernMQ reads this field. */
export const LOGIN_CHECK = 'isLoginCheck'

/** Length of an HMAC-SHA1 in Base64. */
export const SIGNATURE_LENGTH = 28

/** Access key and secret key for signing requests. */
export interface Credentials {
  readonly accessKey: string
  readonly secretKey: string
  /** Session token of temporary credentials, or the token of an identity provider. */
  readonly securityToken?: string | undefined
}

/** Returns the credentials for a token of an identity provider. The token is the proof, so the keys can be any text. */
export function credentialsOfToken(securityToken: string): Credentials {
  return { accessKey: 'token', secretKey: 'token', securityToken }
}

/** Signs outgoing requests with HMAC-SHA1, as RocketMQ requires (docs/protocol/remoting.md#signature). */
export class RequestSigner {
  readonly credentials: Credentials
  readonly #fields: Readonly<Record<string, string>>

  constructor(credentials: Credentials) {
    this.credentials = credentials
    const { accessKey, securityToken } = credentials
    this.#fields = {
      [ACCESS_KEY]: accessKey,
      ...(securityToken !== undefined && { [SECURITY_TOKEN]: securityToken }),
    }
  }

  /** The credential fields. They are signed before all others, because their capitalized names sort first. */
  get ownFields(): readonly (readonly [string, string])[] {
    return Object.entries(this.#fields)
  }

  /**
   * Starts the signature of a request. The caller adds the values of the other fields, ordered by
   * name, and then the body.
   */
  begin(): Hmac {
    const hmac = createHmac('sha1', this.credentials.secretKey)
    for (const [, value] of this.ownFields) hmac.update(value, 'utf8')
    return hmac
  }

  /**
   * Returns the fields of a request with those of the signature. The signature covers the values,
   * ordered by name, and then the body.
   */
  signed(extFields: Readonly<Record<string, string>> = {}, body?: Buffer): Record<string, string> {
    const fields = { ...extFields, ...this.#fields }
    const hmac = createHmac('sha1', this.credentials.secretKey)
    for (const name of Object.keys(fields).sort()) hmac.update(fields[name] ?? '', 'utf8')
    if (body) hmac.update(body)
    return { ...fields, [SIGNATURE]: hmac.digest('base64') }
  }
}
