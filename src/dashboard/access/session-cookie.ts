import type { Headers, WebRequest } from '../exchange.ts'
import type { Visitor } from './visitor.ts'

/** Browsers share cookies between the ports of a host, and each broker there has its own sessions. */
function nameOf({ port, isHttps }: Visitor): string {
  return `ternmq-${isHttps ? 's' : 'p'}${port}`
}

/** The tokens that a request has. A proxy with several paths can cause more than one. */
export function tokensOf(request: WebRequest, visitor: Visitor): string[] {
  const start = `${nameOf(visitor)}=`
  return (request.header('cookie') ?? '')
    .split(/; */)
    .filter((cookie) => cookie.startsWith(start))
    .map((cookie) => cookie.slice(start.length))
    .slice(0, 4)
}

/**
 * Without `Path`, the cookie is valid for the folder of the API, also behind a proxy with a prefix.
 * @param token undefined removes the cookie
 */
export function cookieHeader(token: string | undefined, visitor: Visitor): Headers {
  const marks = [
    'HttpOnly',
    'SameSite=Strict',
    visitor.isHttps && 'Secure',
    token === undefined && 'Max-Age=0',
  ]
  return { 'set-cookie': [`${nameOf(visitor)}=${token ?? ''}`, ...marks].filter(Boolean).join('; ') }
}
