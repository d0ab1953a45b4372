// The least that a send costs with TernMQ's guarantees, in Node.js: `node floor-server.js PORT FILE`. Bytes are read,
// copied to memory that would outlast a failed sync, get the checksums of their message and of their blocks, and are
// written and synced. Nothing is assembled, decoded or indexed. A connection may have one request at a time.
import { fdatasync, openSync, writeSync } from 'node:fs'
import { createServer, type Socket } from 'node:net'
import { crc32 as crc32OfZlib } from 'node:zlib'
import { nativeChecksums } from '#ternmq/base/host/real/native-checksums.ts'
import { SharedBufferReads } from '#ternmq/base/host/real/shared-buffer-reads.ts'
import { CHECKSUM_BLOCK_BYTES } from '#ternmq/store/files/read-check.ts'
import { remotingFrame } from '../peer/remoting.ts'

const FLUSH_BYTES = 16 * 1024 * 1024
const OPAQUE = Buffer.from('"opaque":')
const OPAQUE_DIGITS = 9

const [port, path = ''] = process.argv.slice(2)
const file = openSync(path, 'w')
const crc32: (bytes: Uint8Array) => number = nativeChecksums()?.crc32 ?? crc32OfZlib
const tail = Buffer.alloc(2 * FLUSH_BYTES)
let [tailAt, end, syncedEnd] = [0, 0, 0]
let isSyncing = false

createServer({ pauseOnConnect: true, noDelay: true }, serve).listen(Number(port), '127.0.0.1')

function serve(accepted: Socket): void {
  const reads = new SharedBufferReads()
  const socket = reads.takeOver(accepted)
  const response = remotingFrame({ code: 0, opaque: 10 ** (OPAQUE_DIGITS - 1) }, Buffer.alloc(0))
  const opaqueAt = response.indexOf(OPAQUE)
  let missingBytes = 0
  reads.receiver = (chunk) => {
    if (missingBytes === 0) {
      // on loopback, the first read has the whole header
      missingBytes = 4 + chunk.readInt32BE(0)
      const at = chunk.indexOf(OPAQUE)
      chunk.copy(response, opaqueAt, at, at + OPAQUE.length + OPAQUE_DIGITS)
    }
    missingBytes -= chunk.length
    store(chunk)
    if (missingBytes === 0) writeSync(reads.descriptor, response)
    return true
  }
  socket.resume()
}

function store(chunk: Buffer): void {
  const { buffer, byteOffset, length } = chunk
  if (tailAt + length > tail.length) tailAt = 0
  tailAt += chunk.copy(tail, tailAt)
  crc32(chunk)
  for (let at = 0; at < length; at += CHECKSUM_BLOCK_BYTES)
    crc32(new Uint8Array(buffer, byteOffset + at, Math.min(CHECKSUM_BLOCK_BYTES, length - at)))
  end += writeSync(file, chunk, 0, length, end)
  if (isSyncing || end - syncedEnd < FLUSH_BYTES) return
  isSyncing = true
  syncedEnd = end
  fdatasync(file, (error) => {
    if (error) throw error
    isSyncing = false
  })
}
