export const ROOT = { accessKey: 'root', secretKey: 'root-secret' }

export const INNER_SECRET = 'inner-secret'

/** Settings of a server with users and policies. */
export const GUARDED = {
  authenticationEnabled: 'true',
  authorizationEnabled: 'true',
  initAuthenticationUser: '{"username":"root","password":"root-secret"}',
  innerClientAuthenticationCredentials: `{"accessKey":"inner","secretKey":"${INNER_SECRET}"}`,
}
