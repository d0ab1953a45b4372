import { createHash, createHmac } from 'node:crypto'
import type { IncomingHttpHeaders } from 'node:http'
import type { Keys, RequestHead } from './s3-packages.ts'

export type Headers = RequestHead['headers']

/** How an S3-compatible service differs from AWS. Whether its conditional writes work is tested separately. */
export interface Dialect {
  /** Headers that make a write fail if the object exists. */
  readonly condition: Headers
  /** False if the service ignores `x-amz-checksum-crc32`. */
  readonly checksCrc: boolean
}

/** Conditional write headers of Alibaba's OSS and Tencent's COS. They have no effect in a versioned bucket. */
export const FORBID_OVERWRITE: Headers = {
  'x-oss-forbid-overwrite': 'true',
  'x-cos-forbid-overwrite': 'true',
}
export const AWS: Dialect = { condition: { 'if-none-match': '*' }, checksCrc: true }
export const GOOGLE: Dialect = { condition: { 'x-goog-if-generation-match': '0' }, checksCrc: false }
const OSS_OR_COS: Dialect = { condition: { ...AWS.condition, ...FORBID_OVERWRITE }, checksCrc: false }

/** Recognizes a service by any of its responses, so that private endpoints work too. */
export function dialectOf(headers: IncomingHttpHeaders): Dialect | undefined {
  if (headers['x-guploader-uploadid'] || headers.server === 'UploadServer') return GOOGLE
  const hasOwnId = headers['x-oss-request-id'] || headers['x-cos-request-id']
  return hasOwnId || /^(AliyunOSS|tencent-cos)/.test(String(headers.server)) ? OSS_OR_COS : undefined
}

/**
 * Signs a write with Google's variant of Signature Version 4. Cloud Storage refuses its own condition in a request
 * that has any `x-amz-` header, and AWS's variant requires two of them.
 */
export function signedForGoogle(
  { method, path, headers: given }: RequestHead,
  { keys, region }: { readonly keys: Keys; readonly region: string },
): RequestHead {
  const time = given['x-amz-date'] ?? ''
  const headers: Record<string, string> = {
    ...Object.fromEntries(Object.entries(given).filter(([name]) => !name.startsWith('x-amz-'))),
    'x-goog-date': time,
    'x-goog-content-sha256': 'UNSIGNED-PAYLOAD',
  }
  const names = Object.keys(headers).filter((name) => /^(host|content-(md5|type)|x-goog-.*)$/.test(name))
  const lines = names.sort().map((name) => `${name}:${headers[name]}`)
  const canonical = [method, path, '', ...lines, '', names.join(';'), 'UNSIGNED-PAYLOAD'].join('\n')
  const scope = [time.slice(0, 8), region, 'storage', 'goog4_request']
  const hash = createHash('sha256').update(canonical).digest('hex')
  const signature = [...scope, ['GOOG4-HMAC-SHA256', time, scope.join('/'), hash].join('\n')].reduce(
    (key, text) => createHmac('sha256', key).update(text).digest(),
    Buffer.from(`GOOG4${keys.secretAccessKey}`),
  )
  headers.authorization = `GOOG4-HMAC-SHA256 Credential=${keys.accessKeyId}/${scope.join('/')}, SignedHeaders=${names.join(';')}, Signature=${signature.toString('hex')}`
  return { method, path, headers }
}
