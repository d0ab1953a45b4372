import { defineApi } from '../codec/api.ts'
import { array, bytes, int16, int64, nullable, since, string, struct } from '../codec/schema.ts'

/** After version 0 the messages of the mechanism follow as frames of their own, without a header. */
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
    /** 0: the client never has to log in again. */
    sessionLifetimeMs: since(1, int64),
  }),
})
