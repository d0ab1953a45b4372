import { QueryCache, QueryClient, type UseQueryResult, useQuery } from '@tanstack/react-query'
import { ApiError, call, type Input, type Result, urlOf } from './http.ts'

export const SESSION_KEY: readonly string[] = ['session']

const REFRESH_MS = 5000

/** A slow call is repeated less often, so that it takes at most this share of the server's time. */
const BUSY_SHARE_MAX = 0.35

export const queries: QueryClient = new QueryClient({
  queryCache: new QueryCache({ onError: checkSession }),
  defaultOptions: {
    // `always`: a browser that is offline still reaches loopback
    queries: { retry: false, structuralSharing: false, refetchOnWindowFocus: false, networkMode: 'always' },
    mutations: { networkMode: 'always', onError: checkSession },
  },
})

/** The state of a verb that the page shows, with the address from which it comes. */
export type VerbQuery<Row = never, Fields = never> = UseQueryResult<Result<Row, Fields> & Fetched>

interface Fetched {
  readonly url: string
  readonly tookMs: number
}

interface VerbOptions {
  /** `false` for verbs that read messages: each call is in the audit log. */
  readonly refreshMs?: number | false
  readonly isEnabled?: boolean
}

/** Calls a verb that only reads, and again from time to time while the page is visible. */
export function useVerb<Row = never, Fields = never>(
  verb: string,
  input: Input = {},
  { refreshMs = REFRESH_MS, isEnabled = true }: VerbOptions = {},
): VerbQuery<Row, Fields> {
  const url = urlOf(verb, input)
  return useQuery({
    queryKey: ['verb', url],
    enabled: isEnabled,
    async queryFn({ signal }) {
      const startMs = performance.now()
      const result = await call<Row, Fields>(verb, input, signal)
      return { ...result, url, tookMs: performance.now() - startMs }
    },
    refetchInterval: ({ state: { data, error } }) =>
      refreshMs !== false && !isLasting(error) && Math.max(refreshMs, (data?.tookMs ?? 0) / BUSY_SHARE_MAX),
  })
}

/** Reads all that the page shows again, after a change. */
export function refreshAll(): void {
  void queries.invalidateQueries({ queryKey: ['verb'] })
}

/** Shows the login after an error that says that the session has ended. */
export function checkSession(error: unknown): void {
  if (error instanceof ApiError && error.kind === 'loginRequired')
    void queries.invalidateQueries({ queryKey: SESSION_KEY })
}

/** Whether another attempt would only add a refusal to the logs. */
function isLasting(error: Error | null): boolean {
  return (
    error instanceof ApiError && ['noPermission', 'notSupported', 'invalidParameter'].includes(error.kind)
  )
}
