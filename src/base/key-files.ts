import type { TlsCredentials } from './host.ts'

/** Access to the certificates and keys of an operator, and to the TLS library that uses them. */
export interface KeyFiles {
  /** @throws the disk's error */
  read(path: string): Buffer
  /** Returns a version stamp: a text that changes when the file changes. */
  stampOf(path: string): string
  /** The permission bits. Undefined if the system has none. */
  modeOf(path: string): number | undefined
  /** @throws MqError badSetting if the credentials cannot be used */
  check(credentials: TlsCredentials): void
}
