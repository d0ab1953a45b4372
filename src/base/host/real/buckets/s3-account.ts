import { readFileSync } from 'node:fs'
import { isIP } from 'node:net'
import type { BucketSettings } from '../../../bucket.ts'
import { MqError, messageOf } from '../../../errors.ts'
import type { Clock } from '../../../host.ts'
import { withTimeout } from '../../../with-timeout.ts'
import { endpointUrlOf } from '../../bucket-url.ts'
import { awsSdk, type EnvVariables, type Keys, type Profile } from './s3-packages.ts'
import { S3Problem, withoutSecrets } from './s3-problems.ts'
import { TunnelAgent } from './s3-proxy.ts'

const KEYS_TIMEOUT_MS = 8000
/** Minimum interval for fetching new credentials after the server has refused them. */
const RENEWAL_MS = 10_000
/** S3 domain by region prefix, as in the partitions of AWS's SDK. */
const DOMAINS = Object.entries({
  'cn-': 'amazonaws.com.cn',
  'eusc-': 'amazonaws.eu',
  'us-iso-': 'c2s.ic.gov',
  'us-isob-': 'sc2s.sgov.gov',
  'us-isof-': 'csp.hci.ic.gov',
  'eu-isoe-': 'cloud.adc-e.uk',
})

interface BucketEndpoint {
  /** The bucket's URL, with a final slash. */
  readonly url: URL
  readonly region: string
}

export interface Access extends BucketEndpoint {
  readonly keys: Keys
}

/** Resolves the S3 endpoint and credentials from the settings, AWS's variables, a profile or a role. */
export class S3Account {
  /** Certificates from AWS_CA_BUNDLE, which replace the default trusted ones. */
  readonly ca: Buffer | undefined
  readonly variables: EnvVariables
  readonly #clock: Clock
  readonly #endpointOf: (profile: Profile) => BucketEndpoint
  readonly #staticAccess: Access | undefined
  #provider: Promise<() => Promise<Access>> | undefined
  #lastAccess: Access | undefined
  #renewedMs = Number.NEGATIVE_INFINITY

  /** @throws MqError badSetting */
  constructor(settings: BucketSettings, bucket: string, variables: EnvVariables, clock: Clock) {
    this.variables = variables
    this.#clock = clock
    this.#endpointOf = (profile) => bucketEndpointOf(settings, bucket, variables, profile)
    this.ca = variables.AWS_CA_BUNDLE ? readCertificates(variables.AWS_CA_BUNDLE) : undefined
    const [site, keys] = [this.#endpointOf({}), staticKeysOf(variables)]
    this.#staticAccess = keys && { ...site, keys }
  }

  /** Returns the endpoint and the current credentials. @throws S3Problem */
  async access(): Promise<Access> {
    if (this.#staticAccess) return this.#staticAccess
    try {
      this.#provider ??= this.#newProvider()
      this.#lastAccess = await withTimeout<Access>(
        this.#clock,
        this.#provider.then((provide) => provide()),
        KEYS_TIMEOUT_MS,
      )
      return this.#lastAccess
    } catch (error) {
      if (this.#lastAccess && Number(this.#lastAccess.keys.expiration) > this.#clock.nowMs())
        return this.#lastAccess
      this.#provider = undefined
      if (error instanceof MqError && error.kind === 'badSetting') throw new S3Problem(error.message)
      // Hide secrets: credential_process can have them in its command and output, and JSON errors quote input.
      const text = messageOf(error)
        .replace(/Command failed.*/s, 'credential_process failed')
        .replace(/.*\bJSON\b.*/s, 'their source returned invalid JSON')
      const reason = withoutSecrets(text, [this.variables.AWS_CONTAINER_AUTHORIZATION_TOKEN])
      throw new S3Problem(
        `no credentials (${reason}). Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or check the profile or role`,
        'later',
      )
    }
  }

  /** Drops credentials that the server has refused. Returns whether the next ones can differ. */
  renew(): boolean {
    if (this.#staticAccess || this.#clock.monoMs() - this.#renewedMs < RENEWAL_MS) return false
    this.#renewedMs = this.#clock.monoMs()
    this.#provider = undefined
    this.#lastAccess = undefined
    return true
  }

  /** Creates a credential provider with AWS's SDK, which reads the process environment itself. */
  async #newProvider(): Promise<() => Promise<Access>> {
    const sdk = awsSdk()
    const name = this.variables.AWS_PROFILE
    const profile = (await sdk.parseKnownFiles({ ignoreCache: true }))[name || 'default']
    if (name && !profile) throw new MqError('badSetting', `the profile ${name} of AWS_PROFILE does not exist`)
    const site = this.#endpointOf(profile ?? {})
    const httpsAgent = new TunnelAgent(this.variables, { ca: this.ca })
    const requestHandler = { requestTimeout: 5000, throwOnRequestTimeout: true, httpsAgent }
    const provide = sdk.defaultProvider({
      ignoreCache: true,
      clientConfig: { region: site.region, requestHandler },
    })
    return async () => ({ ...site, keys: await provide() })
  }
}

/** Reads credentials from the environment, and trims them: a secret made from a file often ends with a newline. */
function staticKeysOf(variables: EnvVariables): Keys | undefined {
  const accessKeyId = variables.AWS_ACCESS_KEY_ID?.trim()
  const secretAccessKey = variables.AWS_SECRET_ACCESS_KEY?.trim()
  if (accessKeyId && secretAccessKey)
    return { accessKeyId, secretAccessKey, sessionToken: variables.AWS_SESSION_TOKEN?.trim() }
  if (!accessKeyId && !secretAccessKey) return undefined
  throw new MqError('badSetting', 'AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY must be set together')
}

function bucketEndpointOf(
  settings: BucketSettings,
  bucket: string,
  variables: EnvVariables,
  profile: Profile,
): BucketEndpoint {
  const region = (
    settings.region ||
    variables.AWS_REGION ||
    variables.AWS_DEFAULT_REGION ||
    profile.region ||
    'us-east-1'
  ).trim()
  if (!/^[\w-]+$/.test(region))
    throw new MqError('badSetting', 'tieredStoreRegion or AWS_REGION must be a name such as eu-west-1')
  const [name = '', endpoint] =
    Object.entries({
      tieredStoreEndpoint: settings.endpoint,
      AWS_ENDPOINT_URL_S3: variables.AWS_ENDPOINT_URL_S3,
      AWS_ENDPOINT_URL: variables.AWS_ENDPOINT_URL,
      'endpoint_url of the profile': profile.endpoint_url,
    }).find(([, value]) => value) ?? []
  const { protocol, host, hostname, pathname } = endpoint
    ? endpointUrlOf(endpoint, name)
    : awsUrlOf(region, variables, profile)
  const path = pathname.replace(/\/*$/, '/')
  // AWS's certificates do not cover bucket names with dots
  const isInHost =
    settings.addressing === 'auto' ? !endpoint && /^[a-z\d-]+$/.test(bucket) : settings.addressing === 'host'
  if (!isInHost) return { region, url: new URL(`${protocol}//${host}${path}${bucket}/`) }
  if (isIP(hostname) || hostname.startsWith('['))
    throw new MqError(
      'badSetting',
      `tieredStoreAddressing=host requires a host name in ${name}, got an IP address`,
    )
  return { region, url: new URL(`${protocol}//${bucket}.${host}${path}`) }
}

function awsUrlOf(region: string, variables: EnvVariables, profile: Profile): URL {
  const [isFips, isDualStack] = ['use_fips_endpoint', 'use_dualstack_endpoint'].map((name) =>
    /^true$/i.test((variables[`AWS_${name.toUpperCase()}`] || profile[name] || '').trim()),
  )
  if (isFips && region.startsWith('cn-'))
    throw new MqError('badSetting', `the region ${region} has no FIPS endpoint. Unset AWS_USE_FIPS_ENDPOINT`)
  const domain = DOMAINS.find(([start]) => region.startsWith(start))?.[1] ?? 'amazonaws.com'
  return new URL(`https://s3${isFips ? '-fips' : ''}${isDualStack ? '.dualstack' : ''}.${region}.${domain}`)
}

function readCertificates(path: string): Buffer {
  try {
    return readFileSync(path)
  } catch (cause) {
    throw new MqError('badSetting', `AWS_CA_BUNDLE cannot be read: ${messageOf(cause)}`, { cause })
  }
}
