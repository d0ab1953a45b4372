import { type UseQueryResult, useQuery } from '@tanstack/react-query'
import { request, urlOf } from './http.ts'
import { queries, SESSION_KEY } from './queries.ts'

export interface Session {
  readonly user: string | null
  readonly needsLogin: boolean
  readonly isLoggedIn: boolean
  /** Why no login is possible at this address. */
  readonly loginProblem?: string
  /** Whether people can log in at an identity provider. */
  readonly hasSignOn?: boolean
  readonly isReadOnly: boolean
  readonly version: string
  readonly namesrv: readonly string[]
  readonly idleMinutes: number
}

const SESSION_URL = urlOf('session')

/** The check notices an ended session, and a server that hangs. Other requests may take long. */
const CHECK_MS = 5000

export function useSession(): UseQueryResult<Session> {
  return useQuery({
    queryKey: SESSION_KEY,
    queryFn: () => request<Session>(SESSION_URL, { signal: AbortSignal.timeout(CHECK_MS) }),
    staleTime: CHECK_MS,
    refetchInterval: CHECK_MS,
    refetchOnWindowFocus: 'always',
  })
}

export async function logIn(credentials: { user: string; secret: string }): Promise<void> {
  const session = await request<Session>(SESSION_URL, { method: 'POST', body: JSON.stringify(credentials) })
  // the previous user may have had more rights
  queries.removeQueries({ queryKey: ['verb'] })
  queries.setQueryData(SESSION_KEY, session)
}

export async function signOn(): Promise<void> {
  const callback = new URL(urlOf('sign-on'), location.href).href
  const { url } = await request<{ url: string }>(urlOf('sign-on'), {
    method: 'POST',
    body: JSON.stringify({ callback }),
  })
  location.assign(url)
}

export async function logOut(): Promise<void> {
  await request(SESSION_URL, { method: 'DELETE' })
  // nothing of this user stays in the memory of the page
  location.reload()
}
