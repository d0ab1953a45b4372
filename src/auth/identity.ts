/** Who the holder of a token is, according to its issuer. */
export interface Identity {
  readonly name: string
  /** The roles of TernMQ to which the issuer's roles are mapped. */
  readonly roles: readonly string[]
  /** RabbitMQ's scopes, without their prefix. */
  readonly scopes: readonly string[]
}

/** No user name has this character. */
const SEPARATOR = '\n'

/**
 * Returns the text under which a login is remembered while its client is away, or is passed to another broker. The key
 * of a stored user is its name. A key proves nothing, so it must never come from a client.
 */
export function loginKeyOf({ name, roles, scopes }: Identity): string {
  return name + SEPARATOR + JSON.stringify([roles, scopes])
}

export function isTokenKey(key: string): boolean {
  return key.includes(SEPARATOR)
}

export function nameOfLoginKey(key: string): string {
  return isTokenKey(key) ? key.slice(0, key.indexOf(SEPARATOR)) : key
}

/** Undefined for any text that `loginKeyOf` has not made. */
export function identityOfLoginKey(key: string): Identity | undefined {
  const name = nameOfLoginKey(key)
  const isTexts = (list: unknown): list is string[] =>
    Array.isArray(list) && list.every((each) => typeof each === 'string')
  const lists = parseJson(key.slice(name.length + 1))
  const [roles, scopes]: unknown[] = Array.isArray(lists) ? lists : []
  return isTexts(roles) && isTexts(scopes) ? { name, roles, scopes } : undefined
}

const JWT_FORM = /^eyJ[\w-]+\.[\w-]+\.[\w-]*$/

/** The largest token that is accepted. */
export const TOKEN_LENGTH_MAX = 16 * 1024

export function hasJwtForm(text: string): boolean {
  return JWT_FORM.test(text)
}

/** Reads the header or the claims of a JWT without checking them. Empty if the text is malformed. */
export function unverifiedPartOf(
  token: string,
  part: 'header' | 'claims',
): Readonly<Record<string, unknown>> {
  const encoded = hasJwtForm(token) ? token.split('.')[part === 'header' ? 0 : 1] : undefined
  const value = parseJson(Buffer.from(encoded ?? '', 'base64url').toString())
  return typeof value === 'object' && value !== null ? (value as Record<string, unknown>) : {}
}

/** Returns undefined for invalid JSON. The parser's error is dropped, because it would quote a secret. */
function parseJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}

/** Reads a claim by its name, or else by a path such as `realm_access.roles`. */
export function claimOf(claims: unknown, path: string): unknown {
  if (typeof claims !== 'object' || claims === null) return undefined
  const table = claims as Record<string, unknown>
  if (Object.hasOwn(table, path)) return table[path]
  // Names can have dots too, so try each of them as the end of the first name.
  for (let dot = path.indexOf('.'); dot >= 0; dot = path.indexOf('.', dot + 1))
    if (Object.hasOwn(table, path.slice(0, dot)))
      return claimOf(table[path.slice(0, dot)], path.slice(dot + 1))
  return undefined
}

/** How the dashboard logs people in at an identity provider. */
export interface SignOnSettings {
  readonly url: string
  readonly userClaim: string
  readonly userPrefix: string
  readonly clientId: string
  /** Undefined for a public client. */
  readonly clientSecret: string | undefined
  readonly scope: string
}
