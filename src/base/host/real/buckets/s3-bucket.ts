import {
  type BeforeRepeat,
  type Body,
  type Bucket,
  BucketError,
  type BucketSettings,
  type ByteRange,
  type ListedObject,
} from '../../../bucket.ts'
import { FORBID_OVERWRITE, GOOGLE, type Headers } from './s3-dialects.ts'
import { type Page, pageOf } from './s3-documents.ts'
import { type Outcome, type S3Parts, S3Requests } from './s3-requests.ts'

/** A server that refuses a larger body can reset the connection before its response is read. So it is asked first. */
const UNASKED_BYTES_MAX = 256 << 10
const WHOLE: ByteRange = { at: 0, bytes: Number.POSITIVE_INFINITY }

interface Writing {
  readonly condition?: Headers
  readonly beforeRepeat?: BeforeRepeat | undefined
  /** Whether the server may refuse the condition itself. */
  readonly isTrial?: boolean
}

type Written = 'written' | 'exists' | 'refused'

export class S3Bucket implements Bucket {
  readonly url: string
  readonly requests: Bucket['requests']
  readonly #prefix: string
  readonly #server: S3Requests
  readonly #encryption: Headers
  /** Whether the server has accepted a condition. */
  readonly #isAccepted = new Map<Headers, boolean>()
  /** The condition that has prevented a write. It stays, whatever later responses look like. */
  #proven: Headers | undefined

  constructor(parts: S3Parts & { readonly settings: BucketSettings }) {
    const { encryption, kmsKeyId } = parts.settings
    this.url = `s3://${parts.bucket}/${parts.prefix}`.slice(0, -1)
    this.#prefix = parts.prefix
    this.#server = new S3Requests(this.url, parts)
    this.requests = this.#server.counts
    this.#encryption = {
      ...((encryption || kmsKeyId) && { 'x-amz-server-side-encryption': encryption || 'aws:kms' }),
      ...(kmsKeyId && { 'x-amz-server-side-encryption-aws-kms-key-id': kmsKeyId }),
    }
  }

  async put(key: string, body: Body): Promise<void> {
    await this.#write(key, body, {})
  }

  /**
   * A server that refuses its dialect's condition gets that of OSS. If it ignores that, the probe finds it. Once a server
   * has accepted a condition, it is never left out. The dialect is known after the first response, such as the probe's.
   */
  async create(key: string, body: Body, beforeRepeat?: BeforeRepeat): Promise<boolean> {
    const condition = this.#proven ?? this.#server.dialect.condition
    const isAccepted = this.#isAccepted.get(condition)
    if (isAccepted !== false) {
      const result = await this.#write(key, body, { condition, beforeRepeat, isTrial: !isAccepted })
      if (result !== 'refused') {
        this.#isAccepted.set(condition, true)
        return result === 'written'
      }
    }
    const result = await this.#write(key, body, { condition: FORBID_OVERWRITE, beforeRepeat })
    if (!this.#isAccepted.has(condition)) this.#isAccepted.set(condition, false)
    return result === 'written'
  }

  async get(key: string, range?: ByteRange): Promise<Buffer | undefined> {
    const found = await this.#server.send({
      kind: 'get',
      target: key,
      // HTTP has no empty range
      headers: range ? { range: `bytes=${range.at}-${range.at + Math.max(range.bytes, 1) - 1}` } : {},
      range: range ?? WHOLE,
      read: (outcome): Buffer | 'missing' | undefined => {
        if (outcome.status === 200 || outcome.status === 206) return outcome.content
        if (outcome.status === 416 && range) return Buffer.alloc(0)
        return isMissing(outcome) ? 'missing' : undefined
      },
    })
    if (found === 'missing') return undefined
    this.requests.get.bytes += found.length
    return found
  }

  async list(prefix: string, after = ''): Promise<ListedObject[]> {
    // MinIO refuses a start outside of the prefix
    const start = after !== '' && after.startsWith(prefix) ? this.#prefix + after : ''
    const pages = await this.#pages({ prefix: this.#prefix + prefix, 'start-after': start })
    // consoles create empty objects with a final slash as folders
    return pages
      .flatMap(({ objects }) => objects)
      .map(({ key, bytes }) => ({ key: this.#below(key), bytes }))
      .filter(({ key }) => key > after && !key.endsWith('/'))
      .sort((one, other) => (one.key < other.key ? -1 : 1))
  }

  async folders(): Promise<string[]> {
    const pages = await this.#pages({ prefix: this.#prefix, delimiter: '/' })
    const names = pages.flatMap(({ prefixes }) => prefixes).map((path) => this.#below(path).slice(0, -1))
    return [...new Set(names)].filter(Boolean).sort()
  }

  async delete(key: string, beforeRepeat?: BeforeRepeat): Promise<void> {
    await this.#server.send({
      kind: 'delete',
      beforeRepeat,
      target: key,
      read: (outcome) => isDone(outcome) || isMissing(outcome) || undefined,
    })
  }

  close(): void {
    this.#server.close()
  }

  async #write(key: string, body: Body, { condition, beforeRepeat, isTrial }: Writing): Promise<Written> {
    const headers = {
      'content-length': String(body.bytes),
      'content-type': 'application/octet-stream',
      ...(body.bytes > UNASKED_BYTES_MAX && { expect: '100-continue' }),
      ...this.#encryption,
      ...condition,
    }
    const read = (outcome: Outcome): Written | undefined => {
      const { status, code } = outcome
      if (isDone(outcome)) return 'written'
      if (condition && (status === 412 || code === 'FileAlreadyExists')) return 'exists'
      // a gateway in front of Cloud Storage may know only AWS's signature
      const isUnknown =
        condition === GOOGLE.condition && /^(SignatureDoesNotMatch|InvalidArgument|AccessDenied)$/.test(code)
      return isTrial && (status === 501 || code === 'NotImplemented' || isUnknown) ? 'refused' : undefined
    }
    const result = await this.#server.send({ kind: 'put', target: key, headers, body, beforeRepeat, read })
    if (result === 'written') this.requests.put.bytes += body.bytes
    if (result === 'exists') this.#proven = condition
    return result
  }

  async #pages(query: Readonly<Record<string, string>>): Promise<Page[]> {
    const pages = new Map<string, Page>()
    let token = ''
    do {
      if (pages.has(token)) throw new BucketError(`${this.url}: the server repeats a page of a listing`)
      const page: Page = await this.#server.send({
        kind: 'list',
        target: {
          'list-type': '2',
          ...query,
          ...(token && { 'continuation-token': token, 'start-after': '' }),
        },
        read: ({ status, document }) =>
          status === 200 && document?.name === 'ListBucketResult' ? pageOf(document) : undefined,
      })
      pages.set(token, page)
      token = page.token
    } while (token !== '')
    return [...pages.values()]
  }

  #below(path: string): string {
    if (path.startsWith(this.#prefix)) return path.slice(this.#prefix.length)
    throw new BucketError(`${this.url}: the server lists keys outside of the prefix`)
  }
}

function isDone({ status, document }: Outcome): boolean {
  return status < 300 && document === undefined
}

/** A 404 also comes from a missing bucket, and from a proxy without a route. */
function isMissing({ status, code }: Outcome): boolean {
  return status === 404 && code === 'NoSuchKey'
}
