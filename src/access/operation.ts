import type { Access } from '../auth/policy.ts'

/** The access rules that a request handler declares. The dispatcher passes them to `Caller`. */
export interface Operation<Request> {
  /**
   * - A function returns all permissions that a request needs.
   * - `perItem`: the response has a result for each item, so the handler calls `Caller.mayDo` for each.
   * - `login`: any user may send the request.
   * - `none`: the request precedes the login.
   */
  readonly permissions: ((request: Request) => readonly Access[]) | 'perItem' | 'login' | 'none'
  /**
   * Whether a Raft leader responds without waiting for a commit. Safe for message sends and reads, because the store
   * confirms and returns only committed messages. Default: false.
   */
  readonly skipsBarrier?: boolean
}
