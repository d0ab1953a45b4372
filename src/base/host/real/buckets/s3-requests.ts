import { type Body, BucketError, type ByteRange, noRequests, type RequestKind } from '../../../bucket.ts'
import type { Clock, Random } from '../../../host.ts'
import { hasDotSegment } from '../../bucket-url.ts'
import { checkedChunks } from './checked-chunks.ts'
import { OpenCalls } from './open-calls.ts'
import type { Access, S3Account } from './s3-account.ts'
import { S3Connections } from './s3-connections.ts'
import { documentOf, textOf } from './s3-documents.ts'
import { type RequestHead, s3Packages, type XmlNode } from './s3-packages.ts'
import { problemOfRefusal, S3Problem } from './s3-problems.ts'

const ATTEMPTS_MAX = 6
/** A consumer waits for a `get`. A server syncs a large object before it responds to a `put`. */
const KINDS = {
  get: { method: 'GET', idleMs: 4000, backoffMs: 50 },
  list: { method: 'GET', idleMs: 15_000, backoffMs: 100 },
  delete: { method: 'DELETE', idleMs: 15_000, backoffMs: 100 },
  put: { method: 'PUT', idleMs: 15_000, backoffMs: 100 },
} as const
const SYNCED_BYTES_PER_MS = 10_000

export interface S3Parts {
  readonly bucket: string
  /** Empty, or with a final slash. */
  readonly prefix: string
  readonly account: S3Account
  readonly clock: Clock
  readonly random: Random
}

export interface Outcome {
  readonly status: number
  /** Of an error document, which can also come with status 200. */
  readonly code: string
  readonly content: Buffer
  /** Undefined for an object or an empty response. */
  readonly document: XmlNode | undefined
}

interface S3Request<Result> {
  readonly kind: RequestKind
  /** A key below the prefix, or the query of a listing. */
  readonly target: string | Readonly<Record<string, string>>
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: Body
  readonly range?: ByteRange
  /** Undefined if the response is an error. */
  read(outcome: Outcome): Result | undefined
}

/** Signs, counts and repeats requests. */
export class S3Requests {
  readonly counts = noRequests()
  readonly #url: string
  readonly #parts: S3Parts
  readonly #packages = s3Packages()
  readonly #calls: OpenCalls
  readonly #connections: S3Connections

  constructor(url: string, parts: S3Parts) {
    this.#url = url
    this.#parts = parts
    this.#calls = new OpenCalls(url)
    this.#connections = new S3Connections(parts.clock, parts.account.ca)
  }

  /** @throws BucketError, or the error of the body */
  send<Result>(request: S3Request<Result>): Promise<Result> {
    return this.#calls.run(() => this.#repeat(request))
  }

  close(): void {
    this.#calls.close()
    this.#connections.close()
  }

  async #repeat<Result>(request: S3Request<Result>): Promise<Result> {
    const { account, clock, random } = this.#parts
    const { kind } = request
    let singleRetries = 0
    for (let attempt = 1; ; attempt++) {
      this.counts[kind].count++
      try {
        return await this.#attempt(request, attempt > 1)
      } catch (error) {
        this.counts[kind].failures++
        if (!(error instanceof S3Problem)) throw error
        const { remedy, message } = error
        const canHelp =
          remedy === 'retry' ||
          (remedy === 'retryOnce' && singleRetries++ === 0) ||
          (remedy === 'newKeys' && account.renew())
        if (!canHelp || attempt === ATTEMPTS_MAX) throw new BucketError(`${this.#url}: ${message}`)
      }
      const jitter = 0.5 + random.u32() / 2 ** 33
      await this.#calls.pause(clock, KINDS[kind].backoffMs * 2 ** (attempt - 1) * jitter)
    }
  }

  async #attempt<Result>(request: S3Request<Result>, isRepeated: boolean): Promise<Result> {
    const { account, bucket, clock } = this.#parts
    const { kind, target, body, range } = request
    const access = await account.access()
    this.#calls.check()
    const { status, headers, content } = await this.#connections.send({
      url: access.url,
      head: this.#signed(request, access),
      chunks: body && checkedChunks(body, `${this.#url}/${target}`),
      range,
      isRepeated,
      idleMs: KINDS[kind].idleMs + (body?.bytes ?? 0) / SYNCED_BYTES_PER_MS,
    })
    const document = kind === 'get' && status < 300 ? undefined : documentOf(content, this.#packages)
    const code = textOf(document, 'Code')
    const result = request.read({ status, code, content, document })
    if (result !== undefined) return result
    throw problemOfRefusal(
      { status, headers, code, message: textOf(document, 'Message'), region: textOf(document, 'Region') },
      { ...access, kind, bucket, nowMs: clock.nowMs() },
    )
  }

  #signed({ kind, target, headers: own }: S3Request<unknown>, { url, region, keys }: Access): RequestHead {
    const headers = {
      ...own,
      host: url.host,
      'user-agent': 'ternmq',
      'x-amz-date': new Date(this.#parts.clock.nowMs()).toISOString().replace(/[:-]|\.\d+/g, ''),
      // the signed CRC protects a body against damage, at a fraction of the CPU time of SHA-256
      'x-amz-content-sha256': 'UNSIGNED-PAYLOAD',
    }
    const path = this.#pathOf(target, url.pathname)
    return this.#packages.sign({ service: 's3', region, method: KINDS[kind].method, path, headers }, keys)
  }

  #pathOf(target: S3Request<unknown>['target'], bucketPath: string): string {
    if (typeof target !== 'string') {
      const query = Object.entries(target).flatMap(([name, value]) =>
        value ? `${name}=${encoded(value)}` : [],
      )
      return `${bucketPath.slice(0, -1) || '/'}?${query.join('&')}`
    }
    // an empty key would address the bucket itself
    if (target === '' || hasDotSegment(target)) throw new S3Problem(`${target} is not a valid key`)
    return bucketPath + encoded(this.#parts.prefix + target).replaceAll('%2F', '/')
  }
}

/** As in a canonical request of Signature Version 4. */
function encoded(text: string): string {
  return encodeURIComponent(text).replace(
    /[!'()*]/g,
    (sign) => `%${sign.charCodeAt(0).toString(16).toUpperCase()}`,
  )
}
