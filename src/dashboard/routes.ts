export const API_PREFIX = '/api/v1/'

/** Whether the dashboard responds to a request. The server asks this before it loads the dashboard's code. */
export function isDashboardRoute(method: string, path: string): boolean {
  if (path.startsWith(API_PREFIX)) return true
  return (method === 'GET' || method === 'HEAD') && pageFileOf(path) !== undefined
}

/** The file of the page for a path. It cannot lead out of the page's folder. */
export function pageFileOf(path: string): string | undefined {
  if (path === '/') return 'index.html'
  return /^\/(favicon\.svg|assets\/[\w-][\w.-]{0,200})$/.exec(path)?.[1]
}

/** Splits the target of a request. Removes the scheme and host that a proxy may send. */
export function targetOf(url: string): { readonly path: string; readonly query: string } {
  const [, path = '', query = ''] = /^(?:https?:\/\/[^/]*)?([^?#]*)(?:\?([^#]*))?/.exec(url) ?? []
  return { path, query }
}
