import {
  type BeforeRetry,
  type Bucket,
  BucketError,
  type BucketSettings,
  type ByteRange,
  type ListedObject,
  type ObjectBody,
} from '../../../bucket.ts'
import { FORBID_OVERWRITE, GOOGLE, type Headers } from './s3-dialects.ts'
import { type Page, pageOf } from './s3-documents.ts'
import { type S3Options, S3Requests, type S3Response } from './s3-requests.ts'

/** Larger uploads send `Expect: 100-continue`, or a refusing server could reset the connection and hide its error. */
const NO_EXPECT_BYTES_MAX = 256 << 10
const WHOLE_OBJECT: ByteRange = { at: 0, bytes: Number.POSITIVE_INFINITY }

interface WriteOptions {
  readonly condition?: Headers
  readonly beforeRepeat?: BeforeRetry | undefined
  /** Whether the server may not support the conditional header, so that a refusal of it is expected. */
  readonly isTrial?: boolean
}

type WriteResult = 'written' | 'exists' | 'refused'

export class S3Bucket implements Bucket {
  readonly url: string
  readonly requests: Bucket['requests']
  readonly #prefix: string
  readonly #server: S3Requests
  readonly #encryption: Headers
  /** Whether the server supports each set of conditional headers that was tried. */
  readonly #isAccepted = new Map<Headers, boolean>()
  /** The conditional headers that have once prevented an overwrite at this server. All later writes use them. */
  #provenCondition: Headers | undefined

  constructor(parts: S3Options & { readonly settings: BucketSettings }) {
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

  async put(key: string, body: ObjectBody): Promise<void> {
    await this.#write(key, body, {})
  }

  /**
   * Writes with the conditional header of the server's dialect, which is known after the first response. If the server
   * refuses that header, Alibaba OSS's is sent; the bucket probe detects a server that ignores it. A header that was
   * accepted once is always sent.
   */
  async create(key: string, body: ObjectBody, beforeRepeat?: BeforeRetry): Promise<boolean> {
    const condition = this.#provenCondition ?? this.#server.dialect.condition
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
      // HTTP has no empty range, so request at least one byte.
      headers: range ? { range: `bytes=${range.at}-${range.at + Math.max(range.bytes, 1) - 1}` } : {},
      range: range ?? WHOLE_OBJECT,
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
    // MinIO refuses a `start-after` key outside of the prefix.
    const start = after !== '' && after.startsWith(prefix) ? this.#prefix + after : ''
    const pages = await this.#pages({ prefix: this.#prefix + prefix, 'start-after': start })
    // Skip keys with a final slash: web consoles create such empty objects as folders.
    return pages
      .flatMap(({ objects }) => objects)
      .map(({ key, bytes }) => ({ key: this.#relativeKey(key), bytes }))
      .filter(({ key }) => key > after && !key.endsWith('/'))
      .sort((one, other) => (one.key < other.key ? -1 : 1))
  }

  async folders(): Promise<string[]> {
    const pages = await this.#pages({ prefix: this.#prefix, delimiter: '/' })
    const names = pages
      .flatMap(({ prefixes }) => prefixes)
      .map((path) => this.#relativeKey(path).slice(0, -1))
    return [...new Set(names)].filter(Boolean).sort()
  }

  async delete(key: string, beforeRepeat?: BeforeRetry): Promise<void> {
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

  async #write(
    key: string,
    body: ObjectBody,
    { condition, beforeRepeat, isTrial }: WriteOptions,
  ): Promise<WriteResult> {
    const headers = {
      'content-length': String(body.bytes),
      'content-type': 'application/octet-stream',
      ...(body.bytes > NO_EXPECT_BYTES_MAX && { expect: '100-continue' }),
      ...this.#encryption,
      ...condition,
    }
    const read = (outcome: S3Response): WriteResult | undefined => {
      const { status, code } = outcome
      if (isDone(outcome)) return 'written'
      if (condition && (status === 412 || code === 'FileAlreadyExists')) return 'exists'
      // A proxy in front of Google Cloud Storage may accept only AWS's signature, not Google's.
      const isUnknown =
        condition === GOOGLE.condition && /^(SignatureDoesNotMatch|InvalidArgument|AccessDenied)$/.test(code)
      return isTrial && (status === 501 || code === 'NotImplemented' || isUnknown) ? 'refused' : undefined
    }
    const result = await this.#server.send({ kind: 'put', target: key, headers, body, beforeRepeat, read })
    if (result === 'written') this.requests.put.bytes += body.bytes
    if (result === 'exists') this.#provenCondition = condition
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

  #relativeKey(path: string): string {
    if (path.startsWith(this.#prefix)) return path.slice(this.#prefix.length)
    throw new BucketError(`${this.url}: the server lists keys outside of the prefix`)
  }
}

function isDone({ status, document }: S3Response): boolean {
  return status < 300 && document === undefined
}

/** Whether the object is missing. A 404 alone can also mean a missing bucket, or a proxy without a route. */
function isMissing({ status, code }: S3Response): boolean {
  return status === 404 && code === 'NoSuchKey'
}
