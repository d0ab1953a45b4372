import type { Principal } from '../../../../auth/principal.ts'

/** A failed login. Its message goes to the client and to the log, so it must not quote the client's input. */
export class LoginRefused extends Error {}

/** The server's reply to one SASL message of the client. */
export interface LoginStep {
  readonly reply: Buffer
  /** Set in the last step, when the client has proved that it is this user. */
  readonly principal?: Principal
}

/** The server's side of one login with a SASL mechanism. */
export interface Login {
  /**
   * @param message valid only until this call returns
   * @throws LoginRefused
   */
  step(message: Buffer): LoginStep | Promise<LoginStep>
}

/** @throws LoginRefused if a client requests another user's rights (SASL's authorization id) */
export function checkAuthorizationId(actsAs: string, user: string): void {
  if (actsAs !== '' && actsAs !== user)
    throw new LoginRefused('a user cannot act as another one: leave the authorization id empty')
}
