export const API_PREFIX = '/api/v1/'

/** Whether the dashboard handles a request. The server checks this before it loads the dashboard's code. */
export function isDashboardRoute(method: string, path: string): boolean {
  if (path.startsWith(API_PREFIX)) return true
  return (method === 'GET' || method === 'HEAD') && pageFileOf(path) !== undefined
}

/** Maps a URL path to a static file of the dashboard. The result cannot escape the dashboard's folder. */
export function pageFileOf(path: string): string | undefined {
  if (path === '/') return 'index.html'
  return /^\/(favicon\.svg|assets\/[\w-][\w.-]{0,200})$/.exec(path)?.[1]
}

/** Splits a request target into path and query. Removes the scheme and host that a proxy may send. */
export function targetOf(url: string): { readonly path: string; readonly query: string } {
  const [, path = '', query = ''] = /^(?:https?:\/\/[^/]*)?([^?#]*)(?:\?([^#]*))?/.exec(url) ?? []
  return { path, query }
}
