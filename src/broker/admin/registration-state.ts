/** The registration of a broker with one NameServer, for metrics and tools. */
export interface RegistrationState {
  /** The NameServer's address, as `host:port`. */
  readonly namesrv: string
  /** Whether the NameServer has the broker with all its topics. */
  readonly isRegistered: boolean
  /** The error of the last registration attempt. Undefined if it succeeded. */
  readonly error: string | undefined
}
