import type { NetSecurity } from '../../base/host.ts'
import type { ToolOrigin } from '../../client/cluster/tool-origin.ts'
import type { ApiRequest } from '../../dashboard/api/api-request.ts'
import type { Headers } from '../../dashboard/exchange.ts'
import type { HttpErrorKind } from '../../dashboard/http-error.ts'

/** How the dashboard worker connects to the cluster. Sent with each call, as certificates and ports can change. */
export interface ClusterAccess {
  readonly namesrv: readonly string[]
  readonly security: Pick<NetSecurity, 'client' | 'siblings'>
  /** How the worker reports the caller's address to servers. */
  readonly origin: Omit<ToolOrigin, 'address'>
}

/** The `workerData` of the dashboard's worker thread. */
export interface WorkerStart {
  readonly version: string
  readonly schemasFile?: string | undefined
}

/** A message from the server's main thread to the dashboard worker. */
export type ToWorker =
  | {
      readonly type: 'call'
      readonly id: number
      readonly request: ApiRequest
      readonly access: ClusterAccess
    }
  /** Tells the worker that the HTTP connection has accepted its oldest unconfirmed response chunk. */
  | { readonly type: 'sent'; readonly id: number }
  | { readonly type: 'abort'; readonly id: number; readonly kind: HttpErrorKind; readonly message: string }
  | { readonly type: 'forget'; readonly owner: string }

/** A message from the dashboard worker: a part of the HTTP response, or the command's state. `done` comes last. */
export type FromWorker = { readonly id: number } & (
  | { readonly type: 'head'; readonly statusCode: number; readonly headers: Headers }
  | { readonly type: 'write'; readonly bytes: Uint8Array }
  | { readonly type: 'end' | 'destroy' | 'change' | 'done' }
)
