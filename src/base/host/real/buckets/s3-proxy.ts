import http, { type ClientRequest, type RequestOptions } from 'node:http'
import https from 'node:https'
import { BlockList, isIP } from 'node:net'
import { unescape as decoded } from 'node:querystring'
import type { Duplex } from 'node:stream'
import { connect } from 'node:tls'
import type { EnvVariables, RequestHead } from './s3-packages.ts'
import { problemOfProxy, S3Problem } from './s3-problems.ts'

const TUNNEL_TIMEOUT_MS = 10_000
const LOOPBACK = /^(localhost|127\.[\d.]+|\[::1\])$/

/**
 * The proxy for a URL, by the variables that curl and AWS's command line read.
 * @throws S3Problem, without the text of the variable, which may have a password
 */
export function proxyOf(url: URL, variables: EnvVariables): URL | undefined {
  const read = (name: string): string => (variables[name.toLowerCase()] ?? variables[name] ?? '').trim()
  const name = url.protocol === 'https:' ? 'HTTPS_PROXY' : 'HTTP_PROXY'
  const [given, exceptions] = [
    read(name),
    read('NO_PROXY')
      .toLowerCase()
      .split(/[\s,]+/),
  ]
  if (given === '' || exceptions.some((entry) => matchesNoProxy(entry, url))) return undefined
  const text = given.includes('://') ? given : `http://${given}`
  const proxy = /^https?:/i.test(text) && URL.canParse(text) ? new URL(text) : undefined
  // Do not send loopback URLs to a remote proxy, which would connect to its own machine.
  if (LOOPBACK.test(url.hostname) && !LOOPBACK.test(proxy?.hostname ?? '')) return undefined
  if (proxy) return proxy
  throw new S3Problem(
    `${name} must be http://host:port or https://host:port, unless NO_PROXY has ${url.hostname}`,
  )
}

/** Whether a NO_PROXY entry matches the URL: `*`, a domain or address with an optional port, or a network. */
function matchesNoProxy(entry: string, url: URL): boolean {
  const host = bareHostOf(url)
  const [, network = '', bits] = /^(.+)\/(\d+)$/.exec(entry) ?? []
  if (isIP(network) && isIP(network) === isIP(host) && Number(bits) <= (isIP(host) === 4 ? 32 : 128)) {
    const [list, family] = [new BlockList(), isIP(host) === 4 ? 'ipv4' : 'ipv6'] as const
    list.addSubnet(network, Number(bits), family)
    return list.check(host, family)
  }
  const name = entry.replace(/^\*?\./, '')
  const forms = [host, url.hostname, `${url.hostname}:${url.port || (url.protocol === 'https:' ? 443 : 80)}`]
  return entry === '*' || forms.some((form) => form === name || (!isIP(host) && form.endsWith(`.${name}`)))
}

function bareHostOf({ hostname }: URL): string {
  return hostname.replace(/[[\]]/g, '')
}

/** Sends a request to a proxy, with the user and password of its URL. */
export function requestTo(
  proxy: URL,
  options: RequestHead & Omit<https.RequestOptions, 'headers'>,
): ClientRequest {
  const login = Buffer.from(decoded(`${proxy.username}:${proxy.password}`)).toString('base64')
  return (proxy.protocol === 'https:' ? https : http).request(proxy.origin, {
    ...options,
    // Name the proxy for TLS. The default would be the Host header, which names the target.
    servername: isIP(bareHostOf(proxy)) ? '' : proxy.hostname,
    headers: { ...options.headers, ...(proxy.username && { 'proxy-authorization': `Basic ${login}` }) },
  })
}

/** Connects through a tunnel of the proxy, if the host has one. The proxy sees only the host and the port. */
export class TunnelAgent extends https.Agent {
  readonly #variables: EnvVariables
  readonly #pendingTunnels = new Set<ClientRequest>()

  constructor(variables: EnvVariables, options: https.AgentOptions) {
    super(options)
    this.#variables = variables
  }

  override createConnection(
    options: RequestOptions,
    done: (error: Error | null, socket?: Duplex) => void,
  ): Duplex | null | undefined {
    const path = `${isIP(options.host ?? '') === 6 ? `[${options.host}]` : options.host}:${options.port}`
    const url = new URL(`https://${path}`)
    const proxy = proxyOf(url, this.#variables)
    if (!proxy || url.origin === proxy.origin) return super.createConnection(options)
    const head = { method: 'CONNECT', path, headers: { host: path } }
    const request = requestTo(proxy, {
      ...head,
      agent: false,
      timeout: TUNNEL_TIMEOUT_MS,
      ca: this.options.ca,
    })
    this.#pendingTunnels.add(request)
    request.on('close', () => this.#pendingTunnels.delete(request))
    request.on('timeout', () => request.destroy(new Error('no response in time')))
    request.on('error', (error) => done(problemOfProxy(error, proxy, url)))
    request.on('connect', ({ statusCode = 0 }, socket) => {
      if (statusCode === 200)
        return done(null, connect({ ...(options as object), socket: socket.setTimeout(0) }))
      socket.destroy()
      done(problemOfProxy(statusCode, proxy, url))
    })
    request.end()
    return undefined
  }

  override destroy(): void {
    for (const request of this.#pendingTunnels) request.destroy()
    super.destroy()
  }
}
