import { defineApi } from '../codec/api.ts'
import { array, bytes, int16, int64, nullable, since, string, struct } from '../codec/schema.ts'

/** After a version 0 handshake, the SASL messages follow as separate frames without a request header. */
export const SaslHandshake = defineApi({
  key: 17,
  name: 'SaslHandshake',
  versionMin: 0,
  versionMax: 1,
  request: struct({ mechanism: string }),
  response: struct({ errorCode: int16, mechanisms: array(string) }),
})

export const SaslAuthenticate = defineApi({
  key: 36,
  name: 'SaslAuthenticate',
  versionMin: 0,
  versionMax: 2,
  flexibleSince: 2,
  request: struct({ authBytes: bytes }),
  response: struct({
    errorCode: int16,
    errorMessage: nullable(string),
    authBytes: bytes,
    /** The time within which the client must log in again on this connection. 0: never. */
    sessionLifetimeMs: since(1, int64),
  }),
})
