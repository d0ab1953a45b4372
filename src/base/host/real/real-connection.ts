import { writeSync } from 'node:fs'
import type { Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import { errnoOf } from '../../errors.ts'
import {
  type Connection,
  type ConnectionEvents,
  type Endpoint,
  LINGER_MS,
  type TlsFacts,
} from '../../host.ts'
import { PacedWork } from '../../paced-work.ts'
import { STEPS_PER_CLOCK_READ } from '../../work-slices.ts'
import { RealClock } from './real-clock.ts'
import { READ_BYTES, type SharedBufferReads } from './shared-buffer-reads.ts'
import { endsOf, type SocketEnds } from './socket-ends.ts'

/** Errors of a write after which Node.js can wait until the socket takes bytes again. */
const RETRYABLE_WRITE_ERRORS: ReadonlySet<string | undefined> = new Set(['EAGAIN', 'ENOBUFS', 'EINTR'])

const clock = new RealClock()

/**
 * Ends the sockets whose peers have closed, a limited number per turn. Each takes two system calls, and
 * Node.js would make them for thousands of sockets in one turn.
 */
const socketEndQueue = new PacedWork(clock, 128)

/** Delivers close events for only some milliseconds per turn, because each may end sessions and consumers. */
const closeEventQueue = new PacedWork(clock, Number.POSITIVE_INFINITY)

/** Queues `end` for a socket, and skips a second call, for which Node.js would create a costly error. */
function endSoon(this: Socket): void {
  if (this.writable) socketEndQueue.run(() => this.end())
}

/** A connection that uses a `node:net` socket. */
export class RealConnection implements Connection {
  readonly remote: Endpoint
  readonly local: Endpoint
  readonly #socket: Socket
  readonly #reads: SharedBufferReads | undefined
  #events: ConnectionEvents | undefined
  #error: Error | undefined
  /** Data received while paused. */
  #held: Buffer | undefined
  #isPaused = false
  #isEnded = false
  #isClosed = false
  #mustCallDrained = false

  /**
   * @param socket connected, and nothing has been read from it yet
   * @param reads set if the socket passes its data to `reads` instead of emitting it
   */
  constructor(socket: Socket, reads?: SharedBufferReads, ends: SocketEnds = endsOf(socket)) {
    this.#socket = socket
    this.#reads = reads
    this.remote = ends.remote
    this.local = ends.local
    socket.pause()
    socket.on('error', (error) => {
      this.#error = error
    })
    socket.on('close', () => {
      const events = this.#events
      this.#isClosed = true
      if (!events) return
      closeEventQueue.run(() => {
        events.closed(this.#error)
        closeEventQueue.count(STEPS_PER_CLOCK_READ)
      })
    })
  }

  get isVerified(): boolean {
    const socket = this.#socket
    // for Node.js, a resumed session of TLS 1.3 is authorized also without a certificate
    return isSecured(socket) && socket.authorized && socket.getPeerCertificate()?.raw !== undefined
  }

  get tls(): TlsFacts | undefined {
    const socket = this.#socket
    if (!isSecured(socket)) return undefined
    const certificate = socket.authorized ? socket.getPeerX509Certificate() : undefined
    // Convert the subject to RFC 4514. Node.js has escaped the values, and put each part on its own line.
    const subject = certificate?.subject?.split('\n').reverse().join() ?? ''
    return { subject, commonName: String(certificate?.toLegacyObject().subject?.CN ?? '') }
  }

  get bufferedBytes(): number {
    return this.#socket.writableLength
  }

  start(events: ConnectionEvents): void {
    this.#events = events
    if (this.#isClosed) {
      queueMicrotask(() => events.closed(this.#error))
      return
    }
    if (this.#reads) this.#reads.receiver = this.#onChunk
    this.#socket.on('data', this.#onChunk)
    this.#socket.allowHalfOpen = true
    this.#socket.on('end', endSoon)
    this.#socket.resume()
    if (this.#mustCallDrained) queueMicrotask(() => this.#onWritten())
  }

  write(bytes: Buffer): boolean {
    if (this.#isEnded || !this.#socket.writable) return true
    const done = this.#writeDirectly(bytes)
    if (done === bytes.length) return true
    // Node.js always calls back later, but the socket's buffered length shows at once if the kernel took the bytes.
    this.#socket.write(done > 0 ? bytes.subarray(done) : bytes, this.#onWritten)
    if (this.#socket.writableLength === 0) return true
    this.#mustCallDrained = true
    return false
  }

  /**
   * Passes bytes to the kernel without the Node.js stream, which costs more than the system call for
   * a small response. The socket does not block, and its descriptor is open as long as it is writable.
   * @returns the number of bytes that need not be written again
   */
  #writeDirectly(bytes: Buffer): number {
    const descriptor = this.#reads?.descriptor ?? -1
    if (descriptor < 0 || this.#socket.writableLength > 0) return 0
    try {
      return writeSync(descriptor, bytes, 0, bytes.length)
    } catch (error) {
      if (RETRYABLE_WRITE_ERRORS.has(errnoOf(error))) return 0
      this.#socket.destroy(error as Error)
      return bytes.length
    }
  }

  pause(): void {
    if (this.#isEnded) return
    this.#isPaused = true
    this.#socket.pause()
  }

  resume(): void {
    if (!this.#events) return
    this.#isPaused = false
    const held = this.#held
    this.#held = undefined
    if (held) this.#onChunk(held)
    if (!this.#isPaused) this.#socket.resume()
  }

  end(): void {
    if (this.#isEnded || this.#socket.destroyed) return
    this.#isEnded = true
    // with unread input, closing would send a reset, which may discard data in transit; so read and
    // ignore it
    this.#socket.resume()
    this.#socket.end(() => {
      const linger = setTimeout(() => this.#socket.destroy(), LINGER_MS).unref()
      this.#socket.once('close', () => clearTimeout(linger))
    })
  }

  destroy(resets = false): void {
    const socket = this.#socket
    this.#isEnded = true
    this.#mustCallDrained = false
    // Node.js can reset only a plain socket that has not begun to close
    if (resets && socket.writable && !isSecured(socket)) socket.resetAndDestroy()
    else socket.destroy()
  }

  /** Handles a received chunk. @returns whether to continue reading */
  readonly #onChunk = (chunk: Buffer): boolean => {
    if (this.#isEnded) return true
    if (!this.#isPaused) this.#events?.data(chunk)
    // bytes from before `start` wait in the stream of the socket, and must not be overtaken
    else if (this.#socket.readableLength > 0) this.#socket.push(Buffer.from(chunk))
    // a socket that was resumed in this turn may read once more after a pause
    else this.#held = Buffer.from(chunk)
    if (this.#isPaused) return false
    // A full read means that more data waits. Yield to other connections: Node.js would read up to 32 times in a row.
    if (chunk.length < READ_BYTES) return true
    setImmediate(RealConnection.#resumeReading, this)
    return false
  }

  static #resumeReading(connection: RealConnection): void {
    if (!connection.#isPaused) connection.#socket.resume()
  }

  readonly #onWritten = (): void => {
    if (!this.#mustCallDrained || !this.#events || this.#isClosed || this.#socket.writableLength > 0) return
    this.#mustCallDrained = false
    this.#events.drained()
  }
}

/** Whether the socket uses TLS. Avoids `instanceof`, which would load node:tls for a plain connection. */
function isSecured(socket: Socket): socket is TLSSocket {
  return 'encrypted' in socket
}
