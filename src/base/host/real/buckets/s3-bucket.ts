import {
  type Body,
  type Bucket,
  BucketError,
  type BucketSettings,
  type ByteRange,
  type ListedObject,
} from '../../../bucket.ts'
import { type Page, pageOf } from './s3-documents.ts'
import { type Outcome, type S3Parts, S3Requests } from './s3-requests.ts'

/** A server that refuses a larger body can reset the connection before its response is read. So it is asked first. */
const UNASKED_BYTES_MAX = 256 << 10
const WHOLE: ByteRange = { at: 0, bytes: Number.POSITIVE_INFINITY }

export class S3Bucket implements Bucket {
  readonly url: string
  readonly requests: Bucket['requests']
  readonly #prefix: string
  readonly #server: S3Requests
  readonly #encryption: Readonly<Record<string, string>>
  #hasConditions: boolean | undefined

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
    await this.#write(key, body, {}, [])
  }

  /**
   * A server that refuses the condition with 501 acts as one that ignores it, which the probe finds. Once a server has
   * accepted the condition, it is never left out.
   */
  async create(key: string, body: Body): Promise<boolean> {
    if (this.#hasConditions !== false) {
      const status = await this.#write(
        key,
        body,
        { 'if-none-match': '*' },
        this.#hasConditions ? [412] : [412, 501],
      )
      if (status !== 501) {
        this.#hasConditions = true
        return status !== 412
      }
    }
    await this.put(key, body)
    this.#hasConditions ??= false
    return true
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

  async delete(key: string): Promise<void> {
    await this.#server.send({
      kind: 'delete',
      target: key,
      read: (outcome) => isDone(outcome) || isMissing(outcome) || undefined,
    })
  }

  close(): void {
    this.#server.close()
  }

  /** @returns the status: of a success, or one of `refusals` */
  async #write(
    key: string,
    body: Body,
    condition: Readonly<Record<string, string>>,
    refusals: readonly number[],
  ): Promise<number> {
    const crc = Buffer.alloc(4)
    crc.writeUInt32BE(body.crc)
    const headers = {
      'content-length': String(body.bytes),
      'content-type': 'application/octet-stream',
      'x-amz-checksum-crc32': crc.toString('base64'),
      ...(body.bytes > UNASKED_BYTES_MAX && { expect: '100-continue' }),
      ...this.#encryption,
      ...condition,
    }
    const read = (outcome: Outcome): number | undefined =>
      isDone(outcome) || refusals.includes(outcome.status) ? outcome.status : undefined
    const status = await this.#server.send({ kind: 'put', target: key, headers, body, read })
    if (status < 300) this.requests.put.bytes += body.bytes
    return status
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
