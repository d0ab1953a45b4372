import { PEER_LIMITS } from '../../../transport/peer-link.ts'
import { ErrorCode } from './codec/error-code.ts'
import { type ErrorFields, Refusal } from './refusal.ts'

/** A connection with more unread output is closed, and its client would ask again for ever. */
export const RESPONSE_BYTES_MAX: number = 3 * PEER_LIMITS.unreadBytesMax

export const RESPONSE_TOO_LARGE: ErrorFields = {
  errorCode: ErrorCode.POLICY_VIOLATION,
  errorMessage: `the response would have more than ${RESPONSE_BYTES_MAX} bytes: ask for fewer items`,
}

/** Ends the growth of a response that could not be sent anyway. */
export class ResponseBudget {
  #bytes = 0

  /** @throws Refusal POLICY_VIOLATION */
  add(bytes: number): void {
    this.#bytes += bytes
    if (this.#bytes > RESPONSE_BYTES_MAX)
      throw new Refusal(RESPONSE_TOO_LARGE.errorCode, RESPONSE_TOO_LARGE.errorMessage)
  }
}
