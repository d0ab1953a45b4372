import type { NetSecurity } from '../../base/host.ts'
import type { ToolOrigin } from '../../client/cluster/tool-origin.ts'
import type { ApiRequest } from '../../dashboard/api/api-request.ts'
import type { Headers } from '../../dashboard/exchange.ts'
import type { RefusalKind } from '../../dashboard/refusal.ts'

/** How the worker reaches the cluster. It comes with each call, as certificates and ports can change. */
export interface ClusterAccess {
  readonly namesrv: readonly string[]
  readonly security: Pick<NetSecurity, 'client' | 'siblings'>
  /** How it reports the address of the caller to servers. */
  readonly origin: Omit<ToolOrigin, 'address'>
}

/** What the worker is started with. */
export interface WorkerStart {
  readonly version: string
  readonly schemasFile?: string | undefined
}

/** From the event loop of the server to the worker. */
export type ToWorker =
  | {
      readonly type: 'call'
      readonly id: number
      readonly request: ApiRequest
      readonly access: ClusterAccess
    }
  /** The connection has taken the oldest `write` that was not confirmed yet. */
  | { readonly type: 'sent'; readonly id: number }
  | { readonly type: 'abort'; readonly id: number; readonly kind: RefusalKind; readonly message: string }
  | { readonly type: 'forget'; readonly owner: string }

/** The calls of `Reply`, and the state of the verb. `done` is the last message of a call. */
export type FromWorker = { readonly id: number } & (
  | { readonly type: 'head'; readonly statusCode: number; readonly headers: Headers }
  | { readonly type: 'write'; readonly bytes: Uint8Array }
  | { readonly type: 'end' | 'destroy' | 'change' | 'done' }
)
