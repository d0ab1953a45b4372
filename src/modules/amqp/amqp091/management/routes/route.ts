import type { HttpResponse } from '../../../../../base/http-server.ts'
import type { ApiRequest, Role } from './api-request.ts'

interface RouteOptions {
  /** The audit log category. Default: `changes`, and no entry for a GET. */
  readonly audit?: 'changes' | 'messages'
  /** Whether the response has the only copy of consumed messages, and so is sent even if the sync fails. */
  readonly returnsMessages?: boolean
  /** Whether any broker group can respond. Default: the request goes to the group of the path's virtual host. */
  readonly isShared?: boolean
  /** The size limit of the request body. Default: 1 MiB. */
  readonly bodyBytesMax?: number
}

export interface Route extends RouteOptions {
  /** The route's name in the audit log, such as `PUT /api/queues`. */
  readonly name: string
  readonly method: string
  readonly pattern: RegExp
  readonly role: Role
  handle(call: ApiRequest): HttpResponse | Promise<HttpResponse>
}

export function servedByAnyGroup(route: Route): Route {
  return { ...route, isShared: true }
}

/** @param line a method and a path below `/api`, where `:name` is a placeholder, and `:name?` an optional one */
export function route(line: string, role: Role, handle: Route['handle'], options: RouteOptions = {}): Route {
  const [method = '', path = ''] = line.split(' ')
  // Clients also name the default exchange by an empty path segment.
  const source = path.replace(
    /\/:(\w+)/g,
    (_, name) => `(?:/(?<${name}>[^/]${name === 'exchange' ? '*(?=/)|[^/]+' : '+'}))`,
  )
  const name = `${method} /api/${path.replace(/\/:\w+\??/g, '')}`
  return { name, method, pattern: new RegExp(`^/api/${source}/?$`), role, handle, ...options }
}
