import { isAddressRange, isInRange } from '../../auth/address-range.ts'
import { isLoopback } from '../../base/written/address.ts'
import type { WebRequest } from '../exchange.ts'
import { Refusal } from '../refusal.ts'

/** Who may reach a server, from its settings. */
export interface AccessRules {
  /** Names and addresses at which the server listens, besides loopback. */
  readonly addresses: readonly string[]
  /** Further known hosts, such as that of a proxy, each with or without a port. */
  readonly hosts: readonly string[]
  /** Addresses or ranges of proxies that provide TLS. */
  readonly proxies: readonly string[]
  /** Whether every request needs TLS, also on loopback. */
  readonly isTlsEnforced: boolean
  /** How the operator sets hosts, proxies and the certificate, for messages. */
  readonly settingNames: { readonly hosts: string; readonly proxies: string; readonly certificate: string }
}

/** The sender of a request whose `Host` and `Origin` are known. */
export interface Visitor {
  /** Its IP address. Behind a listed proxy, that of the proxy's client, which is never loopback. */
  readonly address: string
  /** Whether it has used an `https` address. */
  readonly isHttps: boolean
  /** The port in its address bar. Empty for the default port. */
  readonly port: string
  /** Why it may not send a secret. Undefined if it may. */
  readonly loginProblem: string | undefined
}

/**
 * Any web page can make a browser send requests to loopback, and with DNS rebinding also read the responses.
 * `Host` reveals the rebinding, `Origin` and `Sec-Fetch-Site` reveal the other page.
 * @param isPage whether a link on another site may lead here
 * @throws Refusal unknownHost, unknownOrigin, tlsRequired
 */
export function visitorOf(request: WebRequest, rules: AccessRules, isPage = false): Visitor {
  const host = knownHost(request, rules)
  checkOrigin(request, rules)
  if (!isPage) checkSite(request, rules)
  const { isTls, peer } = request
  const isForwarded = (request.header('x-forwarded-for') ?? request.header('forwarded')) !== undefined
  const isLoopbackHost = isLoopback(bare(host.hostname)) || host.hostname === '0.0.0.0'
  // by default, nginx replaces `Host` and adds no header, so its requests look like local ones
  const isProxied = rules.proxies.some((range) => isInRange(peer, range))
  const isLocal = isLoopback(peer) && isLoopbackHost && !isForwarded && !isProxied
  if (rules.isTlsEnforced && !isTls && !isProxied)
    throw new Refusal('tlsRequired', `This server requires TLS. Use https://${host.host}.`)
  const { certificate, proxies } = rules.settingNames
  const problem = `A login from another machine, through a proxy or under another name than localhost needs TLS. Use https with ${certificate}, or add a proxy that provides TLS to ${proxies}.`
  return {
    address: isProxied ? forwardedAddress(request) : isLocal ? peer : notLoopback(peer),
    isHttps: isTls || (isProxied && (isForwarded || !isLoopbackHost)),
    port: host.port,
    loginProblem: isTls || isLocal || isProxied ? undefined : problem,
  }
}

/** The port does not count: containers and tunnels map it. */
function knownHost(request: WebRequest, { addresses, hosts, settingNames }: AccessRules): URL {
  const given = request.header('host') ?? ''
  const host = urlOf(given, request.isTls ? 'https:' : 'http:')
  if (host && isLoopback(bare(host.hostname))) return host
  if (host && [request.local, ...addresses, ...hosts].some((each) => urlOf(each)?.hostname === host.hostname))
    return host
  throw new Refusal(
    'unknownHost',
    `The host "${host?.hostname ?? given.slice(0, 100)}" is unknown. If it is a name of this server, add it to ${settingNames.hosts}.`,
  )
}

/** Here the port counts: another port of the same host belongs to another program. */
function checkOrigin(request: WebRequest, { hosts, settingNames }: AccessRules): void {
  const given = request.header('origin')
  if (given === undefined) return
  const [, scheme, place = ''] = /^(https?:)\/\/(.*)$/.exec(given) ?? []
  const origin = scheme === undefined ? undefined : urlOf(place, scheme)
  if (origin && urlOf(request.header('host') ?? '', scheme)?.host === origin.host) return
  // a proxy may have replaced the host
  if (origin && hosts.some((each) => urlOf(each, scheme)?.host === origin.host)) return
  throw new Refusal(
    'unknownOrigin',
    `A page of "${given.slice(0, 100)}" may not use this server. If that is its own address behind a proxy, add host and port to ${settingNames.hosts}.`,
  )
}

/** Browsers send no `Origin` for images, scripts and links. */
function checkSite(request: WebRequest, { settingNames }: AccessRules): void {
  const site = request.header('sec-fetch-site')
  if (site === undefined || site === 'same-origin' || site === 'none') return
  throw new Refusal(
    'unknownOrigin',
    `Only the pages of this server may use its API. Open them by a host of ${settingNames.hosts}, or on loopback.`,
  )
}

/** The proxy has added the last entry. Its client can have written the others. */
function forwardedAddress(request: WebRequest): string {
  const last = request.header('x-forwarded-for')?.split(',').at(-1)?.trim() ?? ''
  const address = last.replace(/^\[(.*)\](:\d+)?$|^([\d.]+):\d+$/, '$1$3').replace(/^::ffff:(?=\d+\.)/i, '')
  const isValid = /^[\da-f:.]+$/i.test(address) && isAddressRange(address)
  const isOwn = isValid && ['127.0.0.0/8', '::1'].some((range) => isInRange(address, range))
  return isValid && !isOwn ? address : notLoopback(request.peer)
}

/** The client of a proxy on this machine does not count as one on this machine. */
function notLoopback(address: string): string {
  return isLoopback(address) ? '0.0.0.0' : address
}

/** Parses `host` or `host:port`. `URL` gives each address one spelling. */
function urlOf(text: string, scheme = 'http:'): URL | undefined {
  const place = /^[\da-f.]*(:[\da-f.]*){2,}$/i.test(text) ? `[${text}]` : text
  if (!/^([\w.-]{1,253}|\[[\da-f:.]+\])(:\d{1,5})?$/i.test(place)) return undefined
  const url = `${scheme}//${place}`
  return URL.canParse(url) ? new URL(url) : undefined
}

function bare(hostname: string): string {
  return hostname.replace(/^\[(.*)\]$/, '$1')
}
