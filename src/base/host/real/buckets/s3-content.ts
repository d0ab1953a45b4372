import type { IncomingMessage } from 'node:http'
import type { ByteRange } from '../../../bucket.ts'
import { S3Problem } from './s3-problems.ts'

/** Size limit of an XML response: far more than one page of a listing. */
const DOCUMENT_BYTES_MAX = 16 << 20

/** Collects the wanted part of a response, in one buffer if its length is known. */
export class ResponseContent {
  readonly #preallocated: Buffer | undefined
  readonly #chunks: Buffer[] = []
  readonly #bytesMax: number
  #bytesToSkip = 0
  #filledBytes = 0

  /**
   * @param range the requested part of an object; undefined for an XML response
   * @throws S3Problem
   */
  constructor({ statusCode, headers }: IncomingMessage, range: ByteRange | undefined) {
    this.#bytesMax = DOCUMENT_BYTES_MAX
    if (!range || (statusCode !== 200 && statusCode !== 206)) return
    let total = Number(headers['content-length'])
    if (statusCode === 206) {
      const [, first, last, size] =
        /^bytes (\d+)-(\d+)\/(?:(\d+)|\*)$/.exec(headers['content-range'] ?? '') ?? []
      if (Number(first) !== range.at) throw new S3Problem('the server returns another range than requested')
      total = size ? Number(size) : Number(last) + 1
    } else this.#bytesToSkip = range.at
    this.#bytesMax = range.bytes
    if (!Number.isNaN(total))
      this.#preallocated = Buffer.allocUnsafeSlow(Math.max(Math.min(range.bytes, total - range.at), 0))
    else if (!headers['transfer-encoding'])
      throw new S3Problem('the server returns an object without its length')
  }

  /** @returns false if the rest of the response is not needed */
  add(chunk: Buffer): boolean {
    const from = Math.min(this.#bytesToSkip, chunk.length)
    const to = Math.min(chunk.length, from + this.#bytesMax - this.#filledBytes)
    if (this.#preallocated) chunk.copy(this.#preallocated, this.#filledBytes, from, to)
    else if (to > from) this.#chunks.push(Buffer.from(chunk.subarray(from, to)))
    this.#bytesToSkip -= from
    this.#filledBytes += to - from
    return to === chunk.length
  }

  /** @throws S3Problem */
  end(): Buffer {
    if (this.#preallocated && this.#filledBytes !== this.#preallocated.length)
      throw new S3Problem('the server returns only a part of the requested range', 'retry')
    return this.#preallocated ?? Buffer.concat(this.#chunks)
  }
}
