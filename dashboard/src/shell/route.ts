import { useSyncExternalStore } from 'react'
import { type Input, queryOf } from '../api/http.ts'

/** What the address says after `#`. Names are in its query, as they may contain `%` and `|`. */
export interface Route {
  readonly page: string
  readonly params: Readonly<Record<string, string>>
}

export function hrefOf(page: string, params: Input = {}): string {
  return `#/${page}${queryOf(params)}`
}

export function go(page: string, params: Input = {}): void {
  location.hash = hrefOf(page, params)
}

/** Changes parameters of the current page, without a new entry in the history. */
export function setParams(changes: Input): void {
  const { page, params } = routeOf(location.hash)
  location.replace(hrefOf(page, { ...params, ...changes }))
}

export function useRoute(): Route {
  return routeOf(useSyncExternalStore(subscribe, () => location.hash))
}

function routeOf(hash: string): Route {
  const [, page = '', query = ''] = /^#?\/?([^?]*)\??(.*)$/s.exec(hash) ?? []
  return { page, params: Object.fromEntries(new URLSearchParams(query)) }
}

function subscribe(listener: () => void): () => void {
  addEventListener('hashchange', listener)
  return () => removeEventListener('hashchange', listener)
}
