import { PEER_LIMITS } from '../../../transport/peer-link.ts'
import { ErrorCode } from './codec/error-code.ts'
import { type ErrorFields, Refusal } from './refusal.ts'

/** Maximum response size. A connection with more unread output is closed, and its client would retry forever. */
export const RESPONSE_BYTES_MAX: number = 3 * PEER_LIMITS.unreadBytesMax

export const RESPONSE_TOO_LARGE: ErrorFields = {
  errorCode: ErrorCode.POLICY_VIOLATION,
  errorMessage: `the response would have more than ${RESPONSE_BYTES_MAX} bytes: ask for fewer items`,
}

/** Counts the bytes of a response while it is built, and aborts one that would be too large to send. */
export class ResponseBudget {
  #bytes = 0

  /** @throws Refusal POLICY_VIOLATION */
  add(bytes: number): void {
    this.#bytes += bytes
    if (this.#bytes > RESPONSE_BYTES_MAX)
      throw new Refusal(RESPONSE_TOO_LARGE.errorCode, RESPONSE_TOO_LARGE.errorMessage)
  }
}
