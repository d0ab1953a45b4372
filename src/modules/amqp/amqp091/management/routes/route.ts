import type { HttpResponse } from '../../../../../base/http-server.ts'
import type { Call, Role } from './call.ts'

interface RouteOptions {
  /** The part of the audit log. Default: `changes`, and none for a GET. */
  readonly audit?: 'changes' | 'messages'
  /** The response has the only copy of messages, so it must not depend on a later write. Default: false. */
  readonly returnsMessages?: boolean
  /** Whether any group responds. Default: the request goes to the group of the virtual host in its path. */
  readonly isShared?: boolean
  /** Default: 1 MiB. */
  readonly bodyBytesMax?: number
}

export interface Route extends RouteOptions {
  /** For the audit log: `PUT /api/queues`. */
  readonly name: string
  readonly method: string
  readonly pattern: RegExp
  readonly role: Role
  handle(call: Call): HttpResponse | Promise<HttpResponse>
}

export function shared(route: Route): Route {
  return { ...route, isShared: true }
}

/** @param line a method and a path below `/api`, where `:name` is a placeholder, and `:name?` an optional one */
export function route(line: string, role: Role, handle: Route['handle'], options: RouteOptions = {}): Route {
  const [method = '', path = ''] = line.split(' ')
  // clients also name the default exchange by an empty segment
  const source = path.replace(
    /\/:(\w+)/g,
    (_, name) => `(?:/(?<${name}>[^/]${name === 'exchange' ? '*(?=/)|[^/]+' : '+'}))`,
  )
  const name = `${method} /api/${path.replace(/\/:\w+\??/g, '')}`
  return { name, method, pattern: new RegExp(`^/api/${source}/?$`), role, handle, ...options }
}
