import { createHash } from 'node:crypto'
import type { IncomingHttpHeaders } from 'node:http'
import { buffer } from 'node:stream/consumers'
import type { Handler } from './test-s3.ts'

type Refused = readonly [status: number, code: string, message?: string]

/** What the documents of a service, and reports of its users, say about its writes. */
export interface Service {
  /** Of each response. */
  readonly marks?: Readonly<Record<string, string>>
  refuse(headers: IncomingHttpHeaders, exists: boolean): Refused | false
}

const FAILED: Refused = [412, 'PreconditionFailed']
const MISSING: Refused = [404, 'NoSuchKey']
const EXISTS: Refused = [409, 'FileAlreadyExists']
const versionedOss: Service = {
  marks: { server: 'AliyunOSS' },
  refuse: (headers) => 'if-none-match' in headers && [400, 'NotImplemented'],
}
const oss: Service = {
  ...versionedOss,
  refuse: (headers, exists) =>
    versionedOss.refuse(headers, exists) ||
    (exists && headers['x-oss-forbid-overwrite'] === 'true' && EXISTS),
}
const aws: Service = { refuse: (headers, exists) => exists && headers['if-none-match'] === '*' && FAILED }

export const SERVICES = {
  aws,
  oss,
  versionedOss,
  ossBehindGateway: { refuse: oss.refuse },
  cos: {
    marks: { server: 'tencent-cos' },
    refuse: (headers, exists) => exists && headers['x-cos-forbid-overwrite'] === 'true' && EXISTS,
  },
  gcs: {
    marks: { server: 'UploadServer' },
    refuse(headers, exists) {
      if (headers['x-goog-if-generation-match'] !== '0') return false
      if (Object.keys(headers).some((name) => name.startsWith('x-amz-'))) return [400, 'ExcessHeaderValues']
      return headers.authorization?.startsWith('GOOG4-') ? exists && FAILED : [403, 'AccessDenied']
    },
  },
  gcsBehindGateway: {
    marks: { 'x-guploader-uploadid': 'id' },
    refuse: (headers) => !headers.authorization?.startsWith('AWS4-') && [403, 'SignatureDoesNotMatch'],
  },
  b2: {
    refuse: (headers) =>
      'x-amz-checksum-crc32' in headers
        ? [400, 'InvalidArgument', "Unsupported header 'x-amz-checksum-crc32'"]
        : 'if-none-match' in headers && [501, 'NotImplemented'],
  },
  r2: {
    refuse: (headers, exists) =>
      'x-amz-checksum-crc32' in headers
        ? [501, 'NotImplemented', "Header 'x-amz-checksum-crc32' not implemented"]
        : aws.refuse(headers, exists),
  },
} as const satisfies Record<string, Service>

/** The bucket `shop` in memory. It checks `Content-MD5` but no signature, and ignores ranges. */
export function serving(service: Service, objects = new Map<string, Buffer>()): Handler {
  return async (request, response) => {
    const [{ headers, method }, content] = [request, await buffer(request).catch(() => undefined)]
    if (!content) return
    const { pathname, searchParams } = new URL(request.url ?? '', 'http://any')
    const key = decodeURIComponent(pathname.slice('/shop/'.length))
    const end = (status: number, body: string | Buffer = ''): unknown =>
      response.writeHead(status, { ...service.marks, 'content-length': Buffer.byteLength(body) }).end(body)
    const refuse = ([status, code, message = '']: Refused): unknown =>
      end(status, `<Error><Code>${code}</Code><Message>${message}</Message></Error>`)
    if (key === '') return end(200, listingOf(objects, searchParams))
    const found = objects.get(key)
    const refused =
      method === 'PUT' ? refusalOf(service, headers, content, found !== undefined) : !found && MISSING
    if (refused) return refuse(refused)
    if (method === 'GET') return end(200, found)
    if (method === 'PUT') objects.set(key, content)
    else objects.delete(key)
    return end(200)
  }
}

function refusalOf(
  service: Service,
  headers: IncomingHttpHeaders,
  content: Buffer,
  exists: boolean,
): Refused | false {
  const md5 = createHash('md5').update(content).digest('base64')
  return (headers['content-md5'] ?? md5) === md5 ? service.refuse(headers, exists) : [400, 'BadDigest']
}

function listingOf(objects: ReadonlyMap<string, Buffer>, query: URLSearchParams): string {
  const prefix = query.get('prefix') ?? ''
  const entries = [...objects].flatMap(([key, { length }]) => {
    if (!key.startsWith(prefix)) return []
    const slash = query.has('delimiter') ? key.indexOf('/', prefix.length) : -1
    return slash < 0
      ? `<Contents><Key>${key}</Key><Size>${length}</Size></Contents>`
      : `<CommonPrefixes><Prefix>${key.slice(0, slash + 1)}</Prefix></CommonPrefixes>`
  })
  return `<ListBucketResult>${entries.join('')}</ListBucketResult>`
}
