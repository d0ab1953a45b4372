import { createHash } from 'node:crypto'
import {
  type BeforeRetry,
  BucketError,
  type ByteRange,
  type ObjectBody,
  type RequestKind,
  zeroRequestCounts,
} from '../../../bucket.ts'
import { hasDotSegment } from '../../bucket-url.ts'
import { checkedChunks } from './checked-chunks.ts'
import { PendingCalls } from './pending-calls.ts'
import type { Access } from './s3-account.ts'
import { RequestRetries, type RetryContext } from './s3-attempts.ts'
import { S3Connections } from './s3-connections.ts'
import { AWS, dialectOf, GOOGLE, type Headers, signedForGoogle } from './s3-dialects.ts'
import { documentOf, textOf } from './s3-documents.ts'
import { type RequestHead, s3Packages, type XmlNode } from './s3-packages.ts'
import { problemOfRefusal, refusesCrc, S3Problem } from './s3-problems.ts'

const METHODS = { get: 'GET', list: 'GET', delete: 'DELETE', put: 'PUT' } as const
const SYNCED_BYTES_PER_MS = 10_000

export interface S3Options extends RetryContext {
  readonly bucket: string
  /** Key prefix: empty, or with a final slash. */
  readonly prefix: string
}

export interface S3Response {
  readonly status: number
  /** Error code of an S3 error document, which can also come with status 200. */
  readonly code: string
  readonly content: Buffer
  /** The parsed XML body. Undefined for an object's content or an empty response. */
  readonly document: XmlNode | undefined
}

interface S3Request<Result> {
  readonly kind: RequestKind
  /** A key below the prefix, or the query of a listing. */
  readonly target: string | Readonly<Record<string, string>>
  readonly headers?: Headers
  readonly beforeRepeat?: BeforeRetry | undefined
  readonly body?: ObjectBody
  readonly range?: ByteRange
  /** Converts the response to the result. Undefined if the response is an error. */
  read(outcome: S3Response): Result | undefined
}

/** Signs, counts and repeats requests. */
export class S3Requests {
  readonly counts = zeroRequestCounts()
  /** The S3 service variant, as detected from the responses so far. */
  dialect = AWS
  readonly #url: string
  readonly #parts: S3Options
  readonly #packages = s3Packages()
  readonly #calls: PendingCalls
  readonly #connections: S3Connections
  #sendsCrc: boolean

  constructor(url: string, parts: S3Options) {
    this.#url = url
    this.#parts = parts
    this.#calls = new PendingCalls(url)
    this.#connections = new S3Connections(parts.clock, parts.account)
    this.#sendsCrc = !/when_required/i.test(parts.account.variables.AWS_REQUEST_CHECKSUM_CALCULATION ?? '')
  }

  /** @throws BucketError, or the error of the body */
  send<Result>(request: S3Request<Result>): Promise<Result> {
    return this.#calls.run(() => this.#sendWithRetries(request))
  }

  close(): void {
    this.#calls.close()
    this.#connections.close()
  }

  async #sendWithRetries<Result>(request: S3Request<Result>): Promise<Result> {
    const { kind } = request
    const attempts = new RequestRetries(this.#parts, kind)
    for (;;) {
      this.counts[kind].count++
      try {
        return await this.#attempt(request, attempts)
      } catch (error) {
        this.counts[kind].failures++
        if (!(error instanceof S3Problem)) throw error
        this.#calls.check()
        const text = `${this.#url}: ${error.message}`
        const pauseMs = attempts.failed(error, text)
        if (pauseMs === undefined) throw new BucketError(text)
        await this.#calls.pause(this.#parts.clock, pauseMs)
      }
      await request.beforeRepeat?.()
    }
  }

  async #attempt<Result>(
    request: S3Request<Result>,
    { failureCount, idleMs }: RequestRetries,
  ): Promise<Result> {
    const { account, bucket, clock, patience } = this.#parts
    const { kind, target, body, range } = request
    const checksum = body && (await this.#checksumOf(body, `${this.#url}/${target}`))
    const access = await account.access()
    this.#calls.check()
    const { status, headers, content } = await this.#connections.send({
      url: access.url,
      head: this.#signed({ ...request, headers: { ...request.headers, ...checksum } }, access),
      chunks: body && checkedChunks(body, `${this.#url}/${target}`),
      range,
      isRepeated: failureCount > 0,
      idleMs: idleMs + (body?.bytes ?? 0) / SYNCED_BYTES_PER_MS,
    })
    if (patience) patience.hasResponse = true
    this.dialect = dialectOf(headers) ?? this.dialect
    const document = kind === 'get' && status < 300 ? undefined : documentOf(content, this.#packages)
    const [code, message] = [textOf(document, 'Code'), textOf(document, 'Message')]
    if (
      checksum?.['x-amz-checksum-crc32'] &&
      refusesCrc({ code, message: message + textOf(document, 'Header') })
    ) {
      this.#sendsCrc = false
      throw new S3Problem('the server refuses the header x-amz-checksum-crc32', 'retry')
    }
    const result = request.read({ status, code, content, document })
    if (result !== undefined) return result
    throw problemOfRefusal(
      { status, headers, code, message, region: textOf(document, 'Region') },
      { ...access, kind, bucket, nowMs: clock.nowMs() },
    )
  }

  /** Returns the checksum header: CRC-32 if supported, else MD5, which needs another pass over the body. */
  async #checksumOf(body: ObjectBody, name: string): Promise<Headers> {
    if (this.#sendsCrc && this.dialect.checksCrc) {
      const crc = Buffer.alloc(4)
      crc.writeUInt32BE(body.crc)
      return { 'x-amz-checksum-crc32': crc.toString('base64') }
    }
    const hash = createHash('md5')
    for await (const chunk of checkedChunks(body, name)) {
      hash.update(chunk)
      this.#calls.check()
    }
    return { 'content-md5': hash.digest('base64') }
  }

  #signed({ kind, target, headers: own }: S3Request<unknown>, access: Access): RequestHead {
    const { url, region, keys } = access
    const headers = {
      ...own,
      host: url.host,
      'user-agent': 'ternmq',
      'x-amz-date': new Date(this.#parts.clock.nowMs()).toISOString().replace(/[:-]|\.\d+/g, ''),
      // Skip the body's SHA-256: the signed checksum header detects damage at a fraction of the CPU time.
      'x-amz-content-sha256': 'UNSIGNED-PAYLOAD',
    }
    const head = { method: METHODS[kind], path: this.#pathOf(target, url.pathname), headers }
    if (Object.keys(GOOGLE.condition).every((name) => name in headers)) return signedForGoogle(head, access)
    return this.#packages.sign({ ...head, service: 's3', region }, keys)
  }

  #pathOf(target: S3Request<unknown>['target'], bucketPath: string): string {
    if (typeof target !== 'string') {
      const query = Object.entries(target).flatMap(([name, value]) =>
        value ? `${name}=${uriEncode(value)}` : [],
      )
      return `${bucketPath.slice(0, -1) || '/'}?${query.join('&')}`
    }
    // an empty key would address the bucket itself
    if (target === '' || hasDotSegment(target)) throw new S3Problem(`${target} is not a valid key`)
    return bucketPath + uriEncode(this.#parts.prefix + target).replaceAll('%2F', '/')
  }
}

/** Percent-encodes a text as in a canonical request of Signature Version 4. */
function uriEncode(text: string): string {
  return encodeURIComponent(text).replace(
    /[!'()*]/g,
    (sign) => `%${sign.charCodeAt(0).toString(16).toUpperCase()}`,
  )
}
