// The format of `identityFile` (docs/operations/tokens.md).
import { dirname, resolve } from 'node:path'
import { readYaml, type YamlValue } from '../../admin/formats/yaml/yaml-value.ts'
import type { SignOnSettings } from '../../auth/identity.ts'
import { parseRoleName } from '../../auth/roles.ts'
import { readFile } from '../../base/atomic-file.ts'
import { MqError, messageOf } from '../../base/errors.ts'
import type { Disk } from '../../base/host.ts'
import { isLoopback } from '../../base/written/address.ts'
import { decodeUserText } from '../../base/written/text.ts'

export interface IssuerSettings {
  /** The claim `iss` of the issuer's tokens, which is also where its metadata is. */
  readonly url: string
  readonly jwksUrl: string | undefined
  readonly keyFile: string | undefined
  readonly audience: string
  readonly userClaim: string
  readonly userPrefix: string
  readonly rolesClaim: string
  /** The roles of TernMQ, by role of the issuer. */
  readonly roles: readonly (readonly [string, readonly string[]])[]
  /** The prefix of RabbitMQ's scopes. Undefined if scopes give no rights. */
  readonly rabbitmqScopes: string | undefined
  readonly allowPlain: boolean
}

export interface IdentitySettings {
  readonly issuers: readonly IssuerSettings[]
  readonly signOn: SignOnSettings | undefined
}

const ISSUER_KEYS = [
  'url',
  'jwksUrl',
  'keyFile',
  'audience',
  'userClaim',
  'userPrefix',
  'rolesClaim',
  'roles',
  'rabbitmqScopes',
  'allowPlain',
  'dashboard',
] as const

/** @throws MqError badSetting, with the line and the cause */
export function readIdentityFile(disk: Disk, path: string): IdentitySettings {
  const root = readYaml({ path, content: readNamedFile(disk, path), kind: 'badSetting' })
  const list = root.fields(['issuers']).issuers
  const issuers: IssuerSettings[] = []
  let signOn: SignOnSettings | undefined
  for (const entry of list.list()) {
    const issuer = readIssuer(entry, dirname(path))
    checkDistinct(entry, issuer, issuers)
    issuers.push(issuer)
    const { dashboard } = entry.fields(ISSUER_KEYS)
    if (dashboard.given && signOn) throw dashboard.error('is given for a second issuer. Keep one')
    if (dashboard.given)
      signOn = readSignOn(dashboard, issuer, (file) => readText(disk, resolve(dirname(path), file)))
  }
  if (issuers.length === 0) throw list.error('must have at least one entry, with url and audience')
  return { issuers, signOn }
}

/** @throws MqError badSetting */
export function readText(disk: Disk, path: string): string {
  return decodeUserText({ path, content: readNamedFile(disk, path), kind: 'badSetting' }).trim()
}

/** Whether nobody on the network can change what this address returns. */
export function isSafeUrl(text: string): boolean {
  if (!URL.canParse(text)) return false
  const { hostname, protocol } = new URL(text)
  return protocol === 'https:' || (protocol === 'http:' && isLoopback(hostname.replace(/^\[|\]$/g, '')))
}

function readIssuer(entry: YamlValue, dir: string): IssuerSettings {
  const fields = entry.fields(ISSUER_KEYS)
  const optional = (value: YamlValue): string | undefined => value.given && requiredText(value)
  const keyFile = optional(fields.keyFile)
  if (keyFile && fields.jwksUrl.given) throw entry.error('has both jwksUrl and keyFile. Keep one')
  const isContacted = fields.dashboard.given ?? !(keyFile ?? fields.jwksUrl.given)
  return {
    url: isContacted ? readUrl(fields.url) : requiredText(fields.url),
    jwksUrl: fields.jwksUrl.given && readUrl(fields.jwksUrl),
    keyFile: keyFile && resolve(dir, keyFile),
    audience: requiredText(fields.audience),
    userClaim: optional(fields.userClaim) ?? 'sub',
    userPrefix: optional(fields.userPrefix) ?? '',
    rolesClaim: optional(fields.rolesClaim) ?? 'roles',
    roles: [...fields.roles.table()].map(([name, value]) => [
      name,
      (value.kind === 'list' ? value.list() : [value]).map((each) => {
        const role = requiredText(each)
        return each.check(() => parseRoleName(role))
      }),
    ]),
    rabbitmqScopes: optional(fields.rabbitmqScopes)?.replace(/\.?$/, '.'),
    allowPlain: fields.allowPlain.given?.flag() ?? false,
  }
}

function checkDistinct(
  entry: YamlValue,
  { url, userPrefix }: IssuerSettings,
  earlier: readonly IssuerSettings[],
): void {
  if (earlier.some((each) => each.url === url)) throw entry.error('has the url of an earlier issuer')
  const overlaps = ({ userPrefix: other }: IssuerSettings): boolean =>
    other.startsWith(userPrefix) || (other !== '' && userPrefix.startsWith(other))
  if (earlier.some(overlaps))
    throw entry.error('needs a userPrefix of its own, so that it cannot name the users of another issuer')
}

function readSignOn(
  entry: YamlValue,
  { url, userClaim, userPrefix }: IssuerSettings,
  read: (file: string) => string,
): SignOnSettings {
  const { clientId, scope, secretFile } = entry.fields(['clientId', 'secretFile', 'scope'])
  const file = secretFile.given && requiredText(secretFile)
  return {
    url,
    userClaim,
    userPrefix,
    clientId: requiredText(clientId),
    clientSecret: file && secretFile.check(() => read(file)),
    scope: scope.given?.text() ?? 'openid',
  }
}

function readUrl(value: YamlValue): string {
  const url = requiredText(value)
  if (isSafeUrl(url)) return url
  throw value.error('must begin with https://. Only a provider on this machine can use http://')
}

function requiredText(value: YamlValue): string {
  const text = value.text().trim()
  if (text === '') throw value.error('is empty')
  return text
}

function readNamedFile(disk: Disk, path: string): Buffer {
  let content: Buffer | undefined
  try {
    content = readFile(disk, path)
  } catch (cause) {
    throw new MqError('badSetting', `${path} cannot be read: ${messageOf(cause)}`, { cause })
  }
  if (!content) throw new MqError('badSetting', `${path} does not exist`)
  return content
}
