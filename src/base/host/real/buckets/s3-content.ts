import type { IncomingMessage } from 'node:http'
import type { ByteRange } from '../../../bucket.ts'
import { S3Problem } from './s3-problems.ts'

/** Size limit of an XML response: far more than one page of a listing. */
const DOCUMENT_BYTES_MAX = 16 << 20

/** Collects the wanted part of a response, in one buffer if its length is known. */
export class ResponseContent {
  readonly #whole: Buffer | undefined
  readonly #chunks: Buffer[] = []
  readonly #bytesMax: number
  #skip = 0
  #filled = 0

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
    } else this.#skip = range.at
    this.#bytesMax = range.bytes
    if (!Number.isNaN(total))
      this.#whole = Buffer.allocUnsafeSlow(Math.max(Math.min(range.bytes, total - range.at), 0))
    else if (!headers['transfer-encoding'])
      throw new S3Problem('the server returns an object without its length')
  }

  /** @returns false if the rest of the response is not needed */
  add(chunk: Buffer): boolean {
    const from = Math.min(this.#skip, chunk.length)
    const to = Math.min(chunk.length, from + this.#bytesMax - this.#filled)
    if (this.#whole) chunk.copy(this.#whole, this.#filled, from, to)
    else if (to > from) this.#chunks.push(Buffer.from(chunk.subarray(from, to)))
    this.#skip -= from
    this.#filled += to - from
    return to === chunk.length
  }

  /** @throws S3Problem */
  end(): Buffer {
    if (this.#whole && this.#filled !== this.#whole.length)
      throw new S3Problem('the server returns only a part of the requested range', 'retry')
    return this.#whole ?? Buffer.concat(this.#chunks)
  }
}
