import { crc32 } from 'node:zlib'
import { MqError } from './errors.ts'

/**
 * Objects below one prefix of an object store or a shared folder. Keys consist of letters, digits, `_`, `-`, `.` and `/`.
 * Each call repeats what can help, ends in a bounded time, and rejects with `BucketError`.
 */
export interface Bucket {
  /** For messages. It has no secret. */
  readonly url: string
  /** Requests so far, with repeated ones. */
  readonly requests: Readonly<Record<RequestKind, RequestCount>>
  /** Stores an object durably, and never a part of it. After an error, it can still appear at any later time. */
  put(key: string, body: Body): Promise<void>
  /**
   * Like `put`, unless the key exists.
   * @returns false if it does, which an earlier attempt of this call may have caused
   */
  create(key: string, body: Body, beforeRepeat?: BeforeRepeat): Promise<boolean>
  /** @returns undefined if the object is missing; fewer bytes than asked if it is too short */
  get(key: string, range?: ByteRange): Promise<Buffer | undefined>
  /** All objects whose keys begin with a prefix and follow `after`, in ascending order. */
  list(prefix: string, after?: string): Promise<ListedObject[]>
  /** The names of the folders at the top. */
  folders(): Promise<string[]>
  /** Deletes durably. A missing object is no error. */
  delete(key: string, beforeRepeat?: BeforeRepeat): Promise<void>
  /** Rejects the calls under way, and all later ones. */
  close(): void
}

/** Runs before each repeated attempt, which can be minutes after the first. An error ends the call. */
export type BeforeRepeat = () => Promise<void>

/** The content of an object. It is read again for each attempt, so it need not fit into memory. */
export interface Body {
  readonly bytes: number
  /** Unsigned CRC-32. */
  readonly crc: number
  /** A chunk is valid until the next one is asked for. An error ends the call, which rejects with it. */
  chunks(): AsyncIterable<Buffer> | Iterable<Buffer>
}

export function bodyOf(content: Buffer): Body {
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
  /** Of objects, without headers and listings. */
  bytes: number
}

export function noRequests(): Record<RequestKind, RequestCount> {
  const none = (): RequestCount => ({ count: 0, failures: 0, bytes: 0 })
  return { put: none(), get: none(), list: none(), delete: none() }
}

/** Its kind makes the clients of all protocols try again. The message names the cause. */
export class BucketError extends MqError {
  constructor(message: string, options?: ErrorOptions) {
    super('busy', message, options)
  }
}

/** Empty texts stand for AWS's environment variables and defaults. */
export interface BucketSettings {
  /** `s3://bucket/prefix` or `file:///folder` */
  readonly url: string
  readonly endpoint: string
  readonly region: string
  /** `auto`: `path` with an endpoint, else `host`. */
  readonly addressing: 'auto' | 'path' | 'host'
  /** `AES256`, `aws:kms` or `aws:kms:dsse` */
  readonly encryption: string
  readonly kmsKeyId: string
}

/**
 * Makes no request.
 * @param folder continues the prefix of the URL
 * @throws MqError badSetting
 */
export type OpenBucket = (settings: BucketSettings, folder?: string) => Bucket
