import type { Access } from '../auth/policy.ts'

/** What a handler declares about its requests. Its dispatcher passes this to `Caller`. */
export interface Operation<Request> {
  /**
   * - A function returns all permissions that a request needs.
   * - `perItem`: the response has a result for each item, so the handler calls `Caller.mayDo` for each.
   * - `login`: any user may send the request.
   * - `none`: the request precedes the login.
   */
  readonly permissions: ((request: Request) => readonly Access[]) | 'perItem' | 'login' | 'none'
  /**
   * Whether a Raft leader responds without another commit. That is safe for sends and reads of messages, because
   * the store confirms and returns only committed ones. Default: false.
   */
  readonly skipsBarrier?: boolean
}
