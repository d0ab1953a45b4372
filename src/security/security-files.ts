import { StoreFile } from '../base/store-file.ts'

export const AUTH_FOLDER = new StoreFile('auth/', {
  about: 'users and permissions, with their journal and the key of their passwords',
  secrets: /\/secret\.key/,
  detectedBy: 'twin',
  repairedFrom: 'twin',
})

export const NAMESRV_AUTH_FOLDER = new StoreFile('namesrv/auth/', {
  about: 'as `auth/`, for a NameServer without a broker',
  secrets: /\/secret\.key/,
  detectedBy: 'twin',
  repairedFrom: 'twin',
})

export const CERTIFICATE_FILE = new StoreFile('tls/self-signed.pem', {
  about:
    'certificate and key [for gRPC](../operations/security.md#the-port-for-grpc), if none is set. It may be deleted',
  secrets: /./,
  detectedBy: 'nothing',
  repairedFrom: 'scratch',
})

export const ISSUER_KEYS_FILE = new StoreFile('ternmq/issuer-keys.json', {
  about:
    'public keys of [identity providers](../operations/tokens.md), for a start while one is down. It may be deleted',
  detectedBy: 'nothing',
  repairedFrom: 'scratch',
})

/** The files that the security layer keeps in the store: users, keys and the self-signed certificate. */
export const securityFiles: readonly StoreFile[] = [
  AUTH_FOLDER,
  NAMESRV_AUTH_FOLDER,
  CERTIFICATE_FILE,
  ISSUER_KEYS_FILE,
]
