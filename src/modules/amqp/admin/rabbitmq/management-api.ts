import type { ImportSide, Login, RabbitmqLinks } from '../../../../admin/rabbitmq-links.ts'
import { DEFAULT_API_URL } from '../../../../admin/rabbitmq-links.ts'
import type { VerbContext } from '../../../../admin/verb.ts'
import { MqError, messageOf } from '../../../../base/errors.ts'
import { JsonFields } from '../../../../protocol/json/json-fields.ts'

const GUEST: Login = { user: 'guest', password: 'guest' }

/** A client for RabbitMQ's management API, served by either RabbitMQ or TernMQ. */
export class ManagementApi {
  readonly links: RabbitmqLinks
  /** The base URL of the API, without credentials. */
  readonly url: URL
  login: Login
  /** Tried if the default `guest` login is refused, which can happen after users are imported. */
  fallbackLogin: Login | undefined
  readonly #side: ImportSide

  static async open(
    { rabbitmq }: VerbContext,
    side: ImportSide,
    url: string = DEFAULT_API_URL,
  ): Promise<ManagementApi> {
    if (!rabbitmq) throw new MqError('noPermission', 'Only the command line can do this.')
    return new ManagementApi(await rabbitmq(), side, urlOf(url, DEFAULT_API_URL))
  }

  private constructor(links: RabbitmqLinks, side: ImportSide, url: URL) {
    this.links = links
    this.#side = side
    this.login = loginIn(url) ?? links.loginOf(side) ?? GUEST
    this.url = new URL(`${url.origin}${url.pathname.replace(/(\/api)?\/*$/, '')}/api/`)
  }

  /** Sends an HTTP request, and returns the JSON body. @throws MqError connectionLost, refused */
  async send(path: string, content?: Buffer): Promise<Buffer> {
    const { origin } = this.url
    const { body, status } = await this.links
      .request(this.#side, new URL(path, this.url), this.login, content)
      .catch((cause) => {
        const hint =
          this.#side === 'source'
            ? 'Is its management plugin enabled?'
            : 'Start the broker with --amqp-management-port, and name it with --api.'
        throw new MqError(
          'connectionLost',
          `Cannot reach ${origin}: ${messageOf(cause) || cause.code}. ${hint}`,
        )
      })
    const isJson = /^[[{]/.test(body.toString('latin1', 0, 1))
    if (status === 200 && isJson) return body
    if (status === 401 && this.login === GUEST && this.fallbackLogin && this.fallbackLogin !== GUEST) {
      this.login = this.fallbackLogin
      return this.send(path, content)
    }
    const reason = isJson ? JsonFields.ofBody(body, origin).raw('reason') : 'no JSON'
    const prefix = this.#side === 'source' ? 'TERNMQ_SOURCE' : 'TERNMQ'
    const hint =
      status === 401
        ? ` Set ${prefix}_ACCESS_KEY and ${prefix}_SECRET_KEY to an administrator and its password.`
        : ''
    throw new MqError(
      'refused',
      `${origin} responds to ${path.split('?')[0]} with status ${status}: ${reason}.${hint}`,
    )
  }

  async json<Result>(path: string, content?: Buffer): Promise<Result> {
    return JSON.parse((await this.send(path, content)).toString())
  }

  /** Throws unless the server is TernMQ. RabbitMQ has the same default port, so a mix-up is easy. */
  async checkIsTernmq(): Promise<void> {
    if ((await this.json<{ product_name?: string }>('overview')).product_name === 'TernMQ') return
    throw new MqError(
      'invalidParameter',
      `${this.url.origin} is not TernMQ. Name its amqpManagementPort with --api.`,
    )
  }
}

/** Builds a URL path from encoded segments, and skips undefined ones. */
export function pathOf(...segments: (string | undefined)[]): string {
  return segments.flatMap((segment) => (segment === undefined ? [] : encodeURIComponent(segment))).join('/')
}

/** Parses a URL. @throws MqError, which omits the URL because that can contain a password */
export function urlOf(given: string, example: string): URL {
  const url = URL.canParse(given) ? new URL(given) : undefined
  if (url?.hostname && example.startsWith(url.protocol.replace(/s:$/, ':'))) return url
  throw new MqError('invalidParameter', `Give a URL such as ${example}.`)
}

export function loginIn({ password, username }: URL): Login | undefined {
  const decoded = (part: string): string =>
    part.replace(/(%[\da-f]{2})+/gi, (run) => Buffer.from(run.replaceAll('%', ''), 'hex').toString())
  return username === '' ? undefined : { user: decoded(username), password: decoded(password) }
}
