import type { IncomingHttpHeaders } from 'node:http'
import type { RequestKind } from '../../../bucket.ts'
import { errnoOf, messageOf } from '../../../errors.ts'
import type { Keys } from './s3-packages.ts'

/** How to retry. `wait`: with a longer timeout. `later`: only in a CLI command, not in a broker. */
type RetryAction = 'none' | 'retry' | 'retryOnce' | 'newKeys' | 'wait' | 'later'

/** Why an attempt failed. The text has no secret, and is the same for each attempt. */
export class S3Problem extends Error {
  readonly remedy: RetryAction
  /** The delay that the server's Retry-After header asks for. */
  readonly pauseMs: number

  constructor(message: string, remedy: RetryAction = 'none', pauseMs = 0) {
    super(message)
    this.remedy = remedy
    this.pauseMs = pauseMs
  }
}

/** An error response. Its strings are empty if the body is no S3 error document. */
export interface ErrorResponse {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  readonly code: string
  readonly message: string
  readonly region: string
}

interface Attempt {
  readonly kind: RequestKind
  readonly bucket: string
  readonly url: URL
  readonly region: string
  readonly keys: Keys
  readonly nowMs: number
}

const PERMISSIONS: Readonly<Record<RequestKind, string>> = {
  put: 's3:PutObject',
  // Without s3:ListBucket, AWS responds to a missing object with 403.
  get: 's3:GetObject and s3:ListBucket',
  list: 's3:ListBucket',
  delete: 's3:DeleteObject',
}
const THROTTLING_CODES = /SlowDown|Throttl|RequestLimitExceeded|TooManyRequests/
const TRANSIENT_CODES =
  /^(InternalError|ServiceUnavailable|RequestTimeout|ConditionalRequestConflict|OperationAborted|IncompleteBody|BadDigest|XAmzContentChecksumMismatch)$/
const SKEW_MS_MAX = 15 * 60_000
const HEADER_NAME = /^x-(amz|oss|cos|goog)(-[a-z]+\d{0,3}[a-z]{0,4}){1,8}$/i
const ENDPOINT_HINT = 'Check tieredStoreEndpoint or AWS_ENDPOINT_URL'

export function problemOfRefusal(refusal: ErrorResponse, attempt: Attempt): S3Problem {
  const { accessKeyId, secretAccessKey, sessionToken } = attempt.keys
  const hide = (text: string): string => withoutSecrets(text, [sessionToken, secretAccessKey, accessKeyId])
  const [text, remedy] =
    transientCause(refusal) ??
    accountCause(refusal, attempt) ??
    regionCause(refusal, attempt) ??
    otherCause({ ...refusal, message: hide(refusal.message) }, attempt)
  const status = `${refusal.status} ${hide(refusal.code)}`.trim()
  return new S3Problem(`${text} (${status})`, remedy, retryAfterMs(refusal.headers, attempt.nowMs))
}

/** Parses Retry-After (RFC 9110 §10.2.3): seconds, or a time of the server's clock. */
function retryAfterMs({ 'retry-after': text = '', date = '' }: IncomingHttpHeaders, nowMs: number): number {
  return /^[\d.]+$/.test(text)
    ? Number(text) * 1000 || 0
    : Date.parse(text) - (Date.parse(date) || nowMs) || 0
}

/** Whether the error rejects the CRC header, as Backblaze B2 and Cloudflare R2 have done. */
export function refusesCrc({ code, message }: Pick<ErrorResponse, 'code' | 'message'>): boolean {
  return /^(InvalidArgument|InvalidRequest|NotImplemented)$/.test(code) && /x-amz-checksum/i.test(message)
}

type Cause = readonly [text: string, remedy?: RetryAction]

function transientCause({ status, code }: ErrorResponse): Cause | undefined {
  if (status === 429 || THROTTLING_CODES.test(code)) return ['the server throttles requests', 'retry']
  if (status === 507) return ['the server has no space left']
  if ((status >= 500 && status !== 501) || status === 408 || TRANSIENT_CODES.test(code))
    return ['the server could not complete the request', 'retry']
  return undefined
}

function accountCause(refusal: ErrorResponse, { bucket, url, nowMs }: Attempt): Cause | undefined {
  const { status, code, message, headers } = refusal
  if (code === 'NoSuchBucket' || code === 'InvalidBucketName')
    return [`the bucket ${bucket} does not exist at ${url.origin}. Create it, or correct the URL`]
  // The S3 server Garage has no error codes for these cases, so match its message texts.
  if (code === 'InvalidAccessKeyId' || code === 'XAdminUserNotFound' || message.includes('No such key:'))
    return [
      `${url.origin} does not know the access key. Check AWS_ACCESS_KEY_ID, or the profile or role`,
      'newKeys',
    ]
  if (/^(ExpiredToken|InvalidToken|TokenRefreshRequired)/.test(code))
    return [
      'the session token is invalid or has expired. Check AWS_SESSION_TOKEN, or the profile or role',
      'newKeys',
    ]
  const isSkewed = Math.abs(Date.parse(headers.date ?? '') - nowMs) > SKEW_MS_MAX
  if (code === 'RequestTimeTooSkewed' || (isSkewed && (status === 400 || status === 403)))
    return ["the clock of this machine differs too much from the server's. Synchronize both clocks"]
  if (code === 'SignatureDoesNotMatch' || message.includes('Invalid signature'))
    return ['the secret key is wrong, or a proxy changes requests. Check AWS_SECRET_ACCESS_KEY', 'newKeys']
  return undefined
}

function regionCause(refusal: ErrorResponse, { region }: Attempt): Cause | undefined {
  const { status, code, message, headers } = refusal
  const named = String(headers['x-amz-bucket-region'] ?? refusal.region)
  if (status <= 400 && named !== region && /^[a-z\d-]{1,30}$/.test(named))
    return [`the bucket is in the region ${named}, not ${region}. Set tieredStoreRegion=${named}`]
  if (
    /PermanentRedirect|InvalidRegion|IllegalLocation/.test(code) ||
    (code === 'AuthorizationHeaderMalformed' && /region|scope/i.test(message))
  )
    return [`the bucket is not in the region ${region}. Set tieredStoreRegion`]
  return undefined
}

function otherCause({ status, code, message }: ErrorResponse, { kind, url }: Attempt): Cause {
  if (status >= 300 && status < 400)
    return [`${url.origin} redirects requests, and TernMQ follows no redirect. ${ENDPOINT_HINT}`]
  if (code === 'SecondLevelDomainForbidden' || code === 'PathStyleDomainForbidden')
    return [`${url.origin} requires the bucket in the host name. Set tieredStoreAddressing=host`]
  if (status === 413)
    return [`${url.origin} refuses an object of this size. Raise the limit of the server or its proxy`]
  if (code === '' || message.includes('API port'))
    return [`${url.origin} does not respond like an S3 server. ${ENDPOINT_HINT}`]
  if (/kms|encrypt/i.test(code + message))
    return [
      `encryption failed: ${message}. Check tieredStoreEncryption, tieredStoreKmsKeyId and the key's policy`,
    ]
  if (code === 'AccessDenied')
    return [`access is denied. The credentials need the permission ${PERMISSIONS[kind]}`]
  if (code === 'InvalidObjectState')
    return ['an object is archived. Restore it, and remove the lifecycle rule']
  return [`the server refuses to ${kind}: ${message}`]
}

/** @param cause the status of the proxy's response, or the error of the connection */
export function problemOfProxy(cause: unknown, proxy: URL, url: URL): S3Problem {
  const advice = `Check ${url.protocol === 'https:' ? 'HTTPS' : 'HTTP'}_PROXY, or add ${url.hostname} to NO_PROXY`
  const problem = (text: string, remedy?: RetryAction): S3Problem =>
    new S3Problem(`the proxy ${proxy.origin} ${text}. ${advice}`, remedy)
  if (cause === 407) return problem('requires a valid user and password (407)')
  if (typeof cause === 'number')
    return problem(
      `does not connect to ${url.host} (${cause})`,
      cause >= 500 || cause === 429 ? 'retry' : 'none',
    )
  const code = errnoOf(cause) ?? messageOf(cause)
  return problem(`failed (${code})`, code === 'ECONNRESET' || code === 'EPIPE' ? 'retry' : 'retryOnce')
}

export function problemOfConnection(error: unknown, { origin }: URL): S3Problem {
  if (error instanceof S3Problem) return error
  const code = errnoOf(error) ?? withoutSecrets(messageOf(error), [])
  const problem = (text: string, remedy?: RetryAction): S3Problem =>
    new S3Problem(`${text} (${code})`, remedy)
  if (code === 'ERR_INVALID_CHAR')
    return problem('the access key, session token or KMS key has an invalid character')
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID')
    return problem(
      `the certificate of ${origin} is for another host. ${ENDPOINT_HINT}, and tieredStoreAddressing`,
    )
  if (code === 'CERT_HAS_EXPIRED' || code === 'CERT_NOT_YET_VALID')
    return problem(`the certificate of ${origin} is not valid now. Renew it, or correct the clock`)
  if (/CERT|UNABLE_TO_VERIFY/.test(code))
    return problem(`the certificate of ${origin} is not trusted. Set AWS_CA_BUNDLE to the file of its CA`)
  if (/^(EPROTO|ERR_SSL_|HPE_)/.test(code))
    return problem(`${origin} uses another protocol. ${ENDPOINT_HINT}, with http or https`, 'retryOnce')
  if (code === 'ECONNRESET' || code === 'EPIPE')
    return new S3Problem(`${origin} closed the connection. ${ENDPOINT_HINT}, and the server`, 'retry')
  return problem(`${origin} cannot be reached. ${ENDPOINT_HINT}, and the server`, 'retryOnce')
}

/** Returns the first line of an external text, with known secrets and token-like words masked. */
export function withoutSecrets(text: string, secrets: readonly (string | undefined)[]): string {
  return secrets
    .reduce<string>((rest, secret) => (secret ? rest.replaceAll(secret, '***') : rest), text)
    .replace(/[\r\n].*/s, '')
    .replace(/[\w+/=%-]{16,}/g, (word) =>
      /\d|^[^/]{36}/.test(word) && !HEADER_NAME.test(word) ? '***' : word,
    )
    .slice(0, 300)
    .replace(/\.$/, '')
}
