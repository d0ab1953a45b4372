import { Socket } from 'node:net'

/** One byte less than the first input buffer of a TLS socket (`NodeBIO::kInitialBufferLength` in Node.js). */
const PIECE_BYTES = 1023

/**
 * Makes a TLS socket take the bytes that wait in `socket` in pieces. If they fill its first input buffer, Node.js adds
 * one of 16 KiB, and keeps that until the connection closes. Each hello with a post-quantum key is that large.
 * A later Node.js version that does not call `read` only takes more memory.
 */
export function passHelloInPieces(socket: Socket): void {
  if (socket.readableLength > PIECE_BYTES) socket.read = readPiece
}

function readPiece(this: Socket, bytes?: number): unknown {
  // If an invalid piece has closed the sockets, Node.js would pass the next one to a handle that is gone, and throw.
  if (this.destroyed) return null
  return Socket.prototype.read.call(
    this,
    bytes ?? (this.readableLength > PIECE_BYTES ? PIECE_BYTES : undefined),
  )
}
