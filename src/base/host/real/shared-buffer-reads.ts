import { type OnReadOpts, Socket, type SocketConstructorOpts } from 'node:net'
import { Readable } from 'node:stream'
import type { TLSSocket } from 'node:tls'

/**
 * Maximum bytes per socket read, four times the default of Node.js. Fewer frames are then split between two reads,
 * which would cost a tenth of the time for a message of 1 KiB.
 */
export const READ_BYTES = 256 * 1024

/** Read buffer of all sockets. The data of one read is handled before the next read. */
const sharedBuffer = Buffer.allocUnsafeSlow(READ_BYTES)

/** Cached views of the shared buffer, by length. Single requests and TLS records mostly have a few sizes. */
const smallChunks = new Array<Buffer | undefined>(2048).fill(undefined)

function chunkOf(bytes: number): Buffer {
  if (bytes >= smallChunks.length) return sharedBuffer.subarray(0, bytes)
  smallChunks[bytes] ??= sharedBuffer.subarray(0, bytes)
  return smallChunks[bytes]
}

/** Undocumented options of `net.Socket`, which `net.Server` uses to create sockets. */
interface AcceptedSocketOptions extends SocketConstructorOpts {
  readonly handle: object
  readonly onread: OnReadOpts
  readonly pauseOnCreate: boolean
}

/**
 * Reads of one socket into a buffer that all sockets share. The data is valid only during the call
 * of the receiver. By default Node.js allocates a buffer for every read, and V8 then marks its
 * whole heap ten times per second to free them: a seventh of the CPU time of a broker that receives
 * batches.
 */
export class SharedBufferReads {
  /**
   * Receives each chunk, and returns whether to continue reading before the socket is resumed. Must
   * be set before the socket reads.
   */
  receiver: ((chunk: Buffer) => boolean) | undefined
  /** File descriptor of an accepted socket, set by `takeOver`. It is -1 before that, and on Windows. */
  descriptor = -1

  /** Option for a socket that uses these reads. */
  get onread(): OnReadOpts {
    return { buffer: sharedBuffer, callback: (bytes) => this.receiver?.(chunkOf(bytes)) ?? true }
  }

  /**
   * Lets a socket with a finished handshake decrypt into the shared buffer. Node.js ignores `onread` for accepted TLS
   * sockets, so this sets what that option sets. Returns undefined, and changes nothing, if a later version differs.
   */
  static ofSecured(socket: TLSSocket): SharedBufferReads | undefined {
    const { _handle: handle } = socket as { _handle?: { useUserBuffer?(buffer: Buffer): void } | null }
    const symbols = Object.getOwnPropertySymbols(socket)
    const [bufferKey, callbackKey] = ['kBuffer', 'kBufferCb'].map((name) =>
      symbols.find(({ description }) => description === name),
    )
    if (!handle?.useUserBuffer || !bufferKey || !callbackKey) return undefined
    const reads = new SharedBufferReads()
    const callback = (bytes: number): boolean => {
      // Node.js decrypts all records of a read even after a pause. Queue the data in the stream, ahead of its end.
      if (!reads.receiver || !socket.readableFlowing || socket.readableLength > 0)
        return socket.push(Buffer.from(chunkOf(bytes)))
      reads.receiver(chunkOf(bytes))
      return true
    }
    // Use the plain stream methods: with `onread`, the socket's own ones ignore how much data is buffered.
    const { pause, read, resume } = Readable.prototype
    Object.assign(socket, { [bufferKey]: sharedBuffer, [callbackKey]: callback, pause, read, resume })
    handle.useUserBuffer(sharedBuffer)
    return reads
  }

  /**
   * Moves an accepted connection to a new socket that uses these reads, and is paused like the old
   * one. This is necessary because Node.js offers `onread` only for outgoing connections. Returns
   * the old socket, with its default reads, if a later Node.js version stores the handle
   * elsewhere.
   */
  takeOver(accepted: Socket): Socket {
    const { _handle: handle } = accepted as { _handle?: { fd?: number } | null }
    if (!handle) return accepted
    const options: AcceptedSocketOptions = {
      handle,
      onread: this.onread,
      allowHalfOpen: false,
      pauseOnCreate: true,
      readable: true,
      writable: true,
    }
    const socket = new Socket(options)
    Object.assign(accepted, { _handle: null })
    accepted.destroy()
    this.descriptor = handle.fd ?? -1
    return socket
  }
}
