import type { Credentials } from '#ternmq/protocol/frame/signature.ts'

export const ROOT: Credentials = { accessKey: 'root', secretKey: 'root-secret' }

export const INNER_SECRET = 'inner-secret'

/** Settings of a server with users and policies. */
export const GUARDED = {
  authenticationEnabled: 'true',
  authorizationEnabled: 'true',
  initAuthenticationUser: '{"username":"root","password":"root-secret"}',
  innerClientAuthenticationCredentials: `{"accessKey":"inner","secretKey":"${INNER_SECRET}"}`,
}
