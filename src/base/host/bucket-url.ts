import { resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { MqError, messageOf } from '../errors.ts'

export type BucketLocation =
  | { readonly scheme: 'file'; readonly path: string }
  /** A location in S3. The prefix has no slash at its ends. */
  | { readonly scheme: 's3'; readonly bucket: string; readonly prefix: string }

/**
 * Parses `s3://bucket/prefix` or `file:///folder`. As in AWS's tools, a prefix is not percent-decoded.
 * @param name the setting's name, for errors
 * @throws MqError badSetting, which omits the URL because it may contain a password
 */
export function parseBucketUrl(text: string, name: string): BucketLocation {
  const refuse = (rule: string): MqError => new MqError('badSetting', `${name} ${rule}`)
  const [, scheme, host = '', path = ''] = /^(s3|file):\/\/([^/]*)(\P{Cc}*)$/iu.exec(text.trim()) ?? []
  if (!scheme) {
    const hint = /^\s*https?:/i.test(text) ? '. The address of a server belongs in tieredStoreEndpoint' : ''
    throw refuse(`must be s3://bucket/prefix or file:///folder${hint}`)
  }
  if (/[?#]/.test(text)) throw refuse('must not contain ? or #')
  if (scheme.toLowerCase() === 'file') {
    if (!/^(localhost)?$/i.test(host) || path === '')
      throw refuse('must have an absolute path, with three slashes: file:///folder')
    return { scheme: 'file', path: folderOf(path, name) }
  }
  if (/[:@]/.test(host) && text.includes('@')) throw refuse(NO_PASSWORD_TEXT)
  if (!/^[a-z\d][\w.-]{0,254}$/i.test(host))
    throw refuse(
      'must have a bucket name after s3://. The address of a server belongs in tieredStoreEndpoint',
    )
  if (hasDotSegment(path)) throw refuse('must not have . or .. as a part of its prefix')
  return { scheme: 's3', bucket: host, prefix: path.split('/').filter(Boolean).join('/') }
}

function folderOf(path: string, name: string): string {
  try {
    return resolve(fileURLToPath(`file://${path.replace(/%(?![\da-f]{2})/gi, '%25')}`))
  } catch (cause) {
    throw new MqError('badSetting', `${name} has an invalid path: ${messageOf(cause)}`, { cause })
  }
}

const NO_PASSWORD_TEXT =
  'must not contain a user or password. Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY'

/** Parses an S3 endpoint. @throws MqError badSetting, which omits the URL because it may contain a password */
export function endpointUrlOf(text: string, name: string): URL {
  if (text.includes('@')) throw new MqError('badSetting', `${name} ${NO_PASSWORD_TEXT}`)
  if (!/^https?:\/\/[^?#%]+$/i.test(text.trim()) || !URL.canParse(text))
    throw new MqError('badSetting', `${name} must be https://host[:port] or http://host[:port]`)
  return new URL(text)
}

export function hasDotSegment(path: string): boolean {
  return /(^|[/\\])\.\.?($|[/\\])/.test(path)
}
