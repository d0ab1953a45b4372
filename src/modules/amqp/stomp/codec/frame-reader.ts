import { MqError } from '../../../../base/errors.ts'
import { FrameSplitter } from '../../../../protocol/bytes/frame-splitter.ts'
import { addLine, integerOf, type Version } from './headers.ts'

const [NUL, LF, CR] = [0, 10, 13]

/** The size limit for a frame's headers, and for its body, before the login. */
const PRE_LOGIN_BYTES_MAX = 8 * 1024
const HEADERS_MAX = 1000

/**
 * Splits the data of a connection into frames. Lines end with LF or CR LF:
 *
 *     empty lines      heart-beats
 *     COMMAND
 *     name:value       any number
 *     an empty line
 *     body NUL         the body can contain NUL only with the header content-length
 *
 * After `next()` has returned true, the fields have a frame until the next call. Its body is a range of `buffer`.
 */
export class StompReader extends FrameSplitter {
  /** The STOMP version for parsing. It starts as 1.0, because CONNECT has no header escapes in any version. */
  version: Version = '1.0'
  headBytesMax = PRE_LOGIN_BYTES_MAX
  bodyBytesMax = PRE_LOGIN_BYTES_MAX
  command = ''
  readonly headers = new Map<string, string>()
  headBytes = 0
  at = 0
  end = 0
  #part: 'head' | 'body' | 'done' = 'head'
  #bodyBytes: number | undefined

  override get restBytes(): number {
    return super.restBytes + (this.#part === 'done' ? 0 : this.headBytes)
  }

  override next(): boolean {
    if (this.#part === 'done') this.#reset()
    while (this.#part === 'head') {
      if (!this.nextUntil(LF, this.headBytesMax - this.headBytes)) return false
      this.#readLine()
    }
    const bytes = this.#bodyBytes
    if (!(bytes === undefined ? this.nextUntil(NUL, this.bodyBytesMax + 1) : this.nextOfSize(bytes + 1)))
      return false
    if (this.buffer[this.end] === NUL) {
      this.#part = 'done'
      return true
    }
    throw bytes === undefined
      ? this.#bodyTooLargeError()
      : new MqError('badFrame', `no NUL follows the ${bytes} bytes of content-length`)
  }

  override clear(): void {
    super.clear()
    this.#reset()
  }

  /** STOMP frames have no size prefix, so this always asks for one more byte. */
  protected override frameBytesAt(_source: Buffer, _at: number, knownBytes: number): number {
    return knownBytes + 1
  }

  protected override emit(buffer: Buffer, at: number, bytes: number): void {
    this.buffer = buffer
    this.at = at
    this.end = at + bytes - 1
  }

  #reset(): void {
    this.#part = 'head'
    this.command = ''
    this.headers.clear()
    this.headBytes = 0
  }

  #readLine(): void {
    const { at, buffer, command, end, headers } = this
    const line = at === end ? '' : buffer.toString('utf8', at, buffer[end - 1] === CR ? end - 1 : end)
    if (line === '' && command === '') return
    this.headBytes += end + 1 - at
    if (this.headBytes >= this.headBytesMax || headers.size > HEADERS_MAX)
      throw new MqError(
        'badFrame',
        `a frame has at most ${HEADERS_MAX} headers, with less than ${this.headBytesMax} bytes`,
      )
    if (command === '') {
      if (!/^[A-Z]{3,11}$/.test(line)) throw new MqError('badFrame', 'the data is not a STOMP frame')
      this.command = line
    } else if (line.includes('\0')) throw new MqError('badFrame', 'a frame ends within its headers')
    else if (line === '') this.#endHead()
    else addLine(headers, line, this.version)
  }

  #endHead(): void {
    this.#part = 'body'
    this.#bodyBytes = integerOf(this.headers, 'content-length')
    if ((this.#bodyBytes ?? 0) > this.bodyBytesMax) throw this.#bodyTooLargeError()
  }

  #bodyTooLargeError(): MqError {
    return new MqError('badFrame', `the body is larger than ${this.bodyBytesMax} bytes`)
  }
}
