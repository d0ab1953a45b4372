import { isAddressRange, isInRange } from '../../auth/address-range.ts'
import { isLoopback } from '../../base/written/address.ts'
import type { WebRequest } from '../exchange.ts'
import { HttpError } from '../http-error.ts'

/** The settings that restrict who may reach the dashboard or the MCP server. */
export interface AccessRules {
  /** Names and addresses at which the server listens, besides loopback. */
  readonly addresses: readonly string[]
  /** Further accepted `Host` values, such as a proxy's name, each with or without a port. */
  readonly hosts: readonly string[]
  /** The addresses or ranges of trusted proxies that terminate TLS. */
  readonly proxies: readonly string[]
  /** Whether every request needs TLS, also on loopback. */
  readonly isTlsEnforced: boolean
  /** The names of the settings for hosts, proxies and the certificate, for use in error messages. */
  readonly settingNames: { readonly hosts: string; readonly proxies: string; readonly certificate: string }
}

/** The sender of an HTTP request whose `Host` and `Origin` headers have been accepted. */
export interface HttpRequester {
  /** The sender's IP address. Behind a trusted proxy, the address of the proxy's client, which is never loopback. */
  readonly address: string
  /** Whether the sender used an `https` URL. */
  readonly isHttps: boolean
  /** The port in the sender's URL. Empty for the default port. */
  readonly port: string
  /** Why the sender may not log in, such as missing TLS. Undefined if a login is allowed. */
  readonly loginProblem: string | undefined
}

/**
 * Checks a request's headers, and identifies its sender. Any web page can make a browser call loopback: `Host` reveals
 * DNS rebinding, and `Origin` and `Sec-Fetch-Site` reveal cross-site requests.
 * @param isPage whether a link on another site may lead here
 * @throws HttpError unknownHost, unknownOrigin, tlsRequired
 */
export function requesterOf(request: WebRequest, rules: AccessRules, isPage = false): HttpRequester {
  const host = checkHostHeader(request, rules)
  checkOrigin(request, rules)
  if (!isPage) checkSite(request, rules)
  const { isTls, peer } = request
  const isForwarded = (request.header('x-forwarded-for') ?? request.header('forwarded')) !== undefined
  const isLoopbackHost = isLoopback(withoutBrackets(host.hostname)) || host.hostname === '0.0.0.0'
  // Recognize proxies by address: by default, nginx replaces `Host` and adds no header, so it looks local.
  const isProxied = rules.proxies.some((range) => isInRange(peer, range))
  const isLocal = isLoopback(peer) && isLoopbackHost && !isForwarded && !isProxied
  if (rules.isTlsEnforced && !isTls && !isProxied)
    throw new HttpError('tlsRequired', `This server requires TLS. Use https://${host.host}.`)
  const { certificate, proxies } = rules.settingNames
  const problem = `A login from another machine, through a proxy or under another name than localhost needs TLS. Use https with ${certificate}, or add a proxy that provides TLS to ${proxies}.`
  return {
    address: isProxied ? forwardedAddress(request) : isLocal ? peer : notLoopback(peer),
    isHttps: isTls || (isProxied && (isForwarded || !isLoopbackHost)),
    port: host.port,
    loginProblem: isTls || isLocal || isProxied ? undefined : problem,
  }
}

/** Returns the `Host` header if its name is accepted. Ignores the port, because containers and tunnels remap it. */
function checkHostHeader(request: WebRequest, { addresses, hosts, settingNames }: AccessRules): URL {
  const given = request.header('host') ?? ''
  const host = urlOf(given, request.isTls ? 'https:' : 'http:')
  if (host && isLoopback(withoutBrackets(host.hostname))) return host
  if (host && [request.local, ...addresses, ...hosts].some((each) => urlOf(each)?.hostname === host.hostname))
    return host
  throw new HttpError(
    'unknownHost',
    `The host "${host?.hostname ?? given.slice(0, 100)}" is unknown. If it is a name of this server, add it to ${settingNames.hosts}.`,
  )
}

/** Refuses a foreign `Origin`. The port must match too, because another port belongs to another program. */
function checkOrigin(request: WebRequest, { hosts, settingNames }: AccessRules): void {
  const given = request.header('origin')
  if (given === undefined) return
  const [, scheme, place = ''] = /^(https?:)\/\/(.*)$/.exec(given) ?? []
  const origin = scheme === undefined ? undefined : urlOf(place, scheme)
  if (origin && urlOf(request.header('host') ?? '', scheme)?.host === origin.host) return
  // A proxy may have replaced the `Host` header, so also accept the configured hosts.
  if (origin && hosts.some((each) => urlOf(each, scheme)?.host === origin.host)) return
  throw new HttpError(
    'unknownOrigin',
    `A page of "${given.slice(0, 100)}" may not use this server. If that is its own address behind a proxy, add host and port to ${settingNames.hosts}.`,
  )
}

/** Refuses cross-site requests by `Sec-Fetch-Site`, as browsers send no `Origin` for images, scripts and links. */
function checkSite(request: WebRequest, { settingNames }: AccessRules): void {
  const site = request.header('sec-fetch-site')
  if (site === undefined || site === 'same-origin' || site === 'none') return
  throw new HttpError(
    'unknownOrigin',
    `Only the pages of this server may use its API. Open them by a host of ${settingNames.hosts}, or on loopback.`,
  )
}

/** Returns the last `X-Forwarded-For` entry, which the proxy added. The client could have forged the others. */
function forwardedAddress(request: WebRequest): string {
  const last = request.header('x-forwarded-for')?.split(',').at(-1)?.trim() ?? ''
  const address = last.replace(/^\[(.*)\](:\d+)?$|^([\d.]+):\d+$/, '$1$3').replace(/^::ffff:(?=\d+\.)/i, '')
  const isValid = /^[\da-f:.]+$/i.test(address) && isAddressRange(address)
  const isOwn = isValid && ['127.0.0.0/8', '::1'].some((range) => isInRange(address, range))
  return isValid && !isOwn ? address : notLoopback(request.peer)
}

/** Replaces loopback with 0.0.0.0, so that the client of a local proxy does not count as local. */
function notLoopback(address: string): string {
  return isLoopback(address) ? '0.0.0.0' : address
}

/** Parses `host` or `host:port` as a `URL`, which normalizes the spelling of addresses. */
function urlOf(text: string, scheme = 'http:'): URL | undefined {
  const place = /^[\da-f.]*(:[\da-f.]*){2,}$/i.test(text) ? `[${text}]` : text
  if (!/^([\w.-]{1,253}|\[[\da-f:.]+\])(:\d{1,5})?$/i.test(place)) return undefined
  const url = `${scheme}//${place}`
  return URL.canParse(url) ? new URL(url) : undefined
}

function withoutBrackets(hostname: string): string {
  return hostname.replace(/^\[(.*)\]$/, '$1')
}
