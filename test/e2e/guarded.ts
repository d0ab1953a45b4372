export const ROOT = { accessKey: 'root', secretKey: 'root-secret' }

export const INNER_SECRET = 'inner-secret'

/** Settings of a server with users and policies. */
export const GUARDED = {
  authenticationEnabled: 'true',
  authorizationEnabled: 'true',
  initAuthenticationUser: '{"username":"root","password":"root-secret"}',
  innerClientAuthenticationCredentials: `{"accessKey":"inner","secretKey":"${INNER_SECRET}"}`,
}

/** The environment of a command that runs as the super user. */
export const AS_ROOT = { TERNMQ_ACCESS_KEY: ROOT.accessKey, TERNMQ_SECRET_KEY: ROOT.secretKey }

/** The header of HTTP Basic. */
export function basic(user: string, secret: string): Readonly<Record<string, string>> {
  return { authorization: `Basic ${btoa(`${user}:${secret}`)}` }
}
