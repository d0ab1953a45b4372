import type { Headers, WebRequest } from '../exchange.ts'
import type { HttpRequester } from './http-requester.ts'

/** The cookie name includes the port: browsers share cookies across ports, but each broker has its own sessions. */
function cookieNameOf({ port, isHttps }: HttpRequester): string {
  return `ternmq-${isHttps ? 's' : 'p'}${port}`
}

/** Returns the session tokens in a request's cookies. Behind a proxy with several paths, there can be more than one. */
export function sessionTokensOf(request: WebRequest, visitor: HttpRequester): string[] {
  return valuesOf(request, cookieNameOf(visitor))
}

/** Returns what the browser has kept of a login that it began at an identity provider. */
export function pendingSignOnOf(request: WebRequest, visitor: HttpRequester): string | undefined {
  return valuesOf(request, `${cookieNameOf(visitor)}-sign-on`)[0]
}

/** This cookie is `Lax`, because the browser must send it when it returns from the provider's site. */
export function pendingSignOnHeader(pending: string, visitor: HttpRequester): Headers {
  const marks = `HttpOnly; SameSite=Lax; Max-Age=600${visitor.isHttps ? '; Secure' : ''}`
  return { 'set-cookie': `${cookieNameOf(visitor)}-sign-on=${pending}; ${marks}` }
}

function valuesOf(request: WebRequest, name: string): string[] {
  const start = `${name}=`
  return (request.header('cookie') ?? '')
    .split(/; */)
    .filter((cookie) => cookie.startsWith(start))
    .map((cookie) => cookie.slice(start.length))
    .slice(0, 4)
}

/**
 * Builds the `Set-Cookie` header. It has no `Path`, so it covers the API's path even behind a proxy with a prefix.
 * @param token undefined removes the cookie
 */
export function cookieHeader(token: string | undefined, visitor: HttpRequester): Headers {
  const marks = [
    'HttpOnly',
    'SameSite=Strict',
    visitor.isHttps && 'Secure',
    token === undefined && 'Max-Age=0',
  ]
  return { 'set-cookie': [`${cookieNameOf(visitor)}=${token ?? ''}`, ...marks].filter(Boolean).join('; ') }
}
