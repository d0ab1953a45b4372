import { crc32 } from 'node:zlib'
import { MqError } from './errors.ts'

/**
 * Objects below one prefix of an object store or a shared folder. Keys consist of letters, digits, `_`, `-`, `.` and
 * `/`. Each call retries transient errors, ends in a bounded time, and rejects with `BucketError`.
 */
export interface Bucket {
  /** The bucket's URL for logs and errors. It contains no secret. */
  readonly url: string
  /** Request counters by kind, including retries. */
  readonly requests: Readonly<Record<RequestKind, RequestCount>>
  /** Stores an object atomically and durably. After an error, the object can still appear at any later time. */
  put(key: string, body: ObjectBody): Promise<void>
  /**
   * Like `put`, but never overwrites.
   * @returns false if the key exists, which an earlier attempt of this call may have caused
   */
  create(key: string, body: ObjectBody, beforeRepeat?: BeforeRetry): Promise<boolean>
  /** @returns undefined if the object is missing; fewer bytes than asked if it is too short */
  get(key: string, range?: ByteRange): Promise<Buffer | undefined>
  /** All objects whose keys begin with a prefix and follow `after`, in ascending order. */
  list(prefix: string, after?: string): Promise<ListedObject[]>
  /** Returns the names of the top-level folders. */
  folders(): Promise<string[]>
  /** Deletes durably. A missing object is no error. */
  delete(key: string, beforeRepeat?: BeforeRetry): Promise<void>
  /** Rejects all pending and later calls. */
  close(): void
}

/** Callback that runs before each retry, possibly minutes after the first attempt. An error ends the call. */
export type BeforeRetry = () => Promise<void>

/** The content of an object. It is read again for each attempt, so it need not fit into memory. */
export interface ObjectBody {
  readonly bytes: number
  /** Unsigned CRC-32 of the object's content. */
  readonly crc: number
  /** Yields the content. A chunk is valid until the next is requested. A thrown error fails the upload. */
  chunks(): AsyncIterable<Buffer> | Iterable<Buffer>
}

export function bodyOf(content: Buffer): ObjectBody {
  return { bytes: content.length, crc: crc32(content), chunks: () => [content] }
}

export interface ByteRange {
  readonly at: number
  readonly bytes: number
}

export interface ListedObject {
  readonly key: string
  readonly bytes: number
}

export type RequestKind = 'put' | 'get' | 'list' | 'delete'

export interface RequestCount {
  count: number
  failures: number
  /** Object bytes transferred, without headers and listings. */
  bytes: number
}

export function zeroRequestCounts(): Record<RequestKind, RequestCount> {
  const none = (): RequestCount => ({ count: 0, failures: 0, bytes: 0 })
  return { put: none(), get: none(), list: none(), delete: none() }
}

/** A failed bucket call. Its kind is `busy`, so the clients of all protocols retry. The message names the cause. */
export class BucketError extends MqError {
  constructor(message: string, options?: ErrorOptions) {
    super('busy', message, options)
  }
}

/** How to reach a bucket. For an empty string, AWS's environment variables and defaults apply. */
export interface BucketSettings {
  /** `s3://bucket/prefix` or `file:///folder` */
  readonly url: string
  readonly endpoint: string
  readonly region: string
  /** Where the URL has the bucket name. `auto` means `path` if an endpoint is set, else `host`. */
  readonly addressing: 'auto' | 'path' | 'host'
  /** Server-side encryption: `AES256`, `aws:kms` or `aws:kms:dsse`. */
  readonly encryption: string
  readonly kmsKeyId: string
}

/**
 * Creates a bucket client without sending a request.
 * @param folder appended to the URL's prefix
 * @throws MqError badSetting
 */
export type OpenBucket = (settings: BucketSettings, folder?: string) => Bucket
