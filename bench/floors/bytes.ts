// Moves checked bytes between a socket and a file of 1 GiB, which is read from the page cache.
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, fdatasyncSync, openSync, readSync, writeSync } from 'node:fs'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { crc32 } from '@node-rs/crc32'

const FILE_BYTES = 2 ** 30
const buffer = Buffer.alloc(256 * 1024, 'floor')

const WORKS: Readonly<Record<string, (port: number, fd: number) => Promise<void>>> = {
  'receive, CRC, write, one sync': store,
  'read 256 KiB at a time, CRC, send': (port, fd) => serve(port, fd, buffer.length),
  'read scattered parts of 16 KiB, CRC, send': (port, fd) => serve(port, fd, 16 * 1024),
  'read scattered parts of 1 KiB, CRC, send': (port, fd) => serve(port, fd, 1024),
}

if (process.send) beClient()

/** Returns the CPU time of each kind of work, in microseconds per KiB. */
export async function measureBytes(file: string): Promise<Map<string, number>> {
  const client = fork(new URL(import.meta.url))
  const fd = openSync(file, 'w+')
  const readings = new Map<string, number>()
  try {
    const [port] = await once(client, 'message')
    for (const [name, work] of Object.entries(WORKS)) {
      const before = process.cpuUsage()
      await work(port, fd)
      const { system, user } = process.cpuUsage(before)
      readings.set(name, (system + user) / (FILE_BYTES / 1024))
    }
    return readings
  } finally {
    client.disconnect()
    closeSync(fd)
  }
}

async function store(port: number, fd: number): Promise<void> {
  const callback = (bytes: number): boolean => {
    crc32(buffer.subarray(0, bytes))
    return writeSync(fd, buffer, 0, bytes) > 0
  }
  await once(connect({ host: '127.0.0.1', port, onread: { buffer, callback } }).end(), 'close')
  fdatasyncSync(fd)
}

function serve(port: number, fd: number, partBytes: number): Promise<void> {
  let position = 0
  return sendAll(connect(port, '127.0.0.1').resume(), () => {
    for (let at = 0; at < buffer.length; at += partBytes) {
      // an odd step reaches each part once
      position = (position + 1001 * partBytes) % FILE_BYTES
      readSync(fd, buffer, at, partBytes, position)
    }
    crc32(buffer)
  })
}

async function sendAll(socket: Socket, fill?: () => void): Promise<void> {
  for (let bytes = 0; bytes < FILE_BYTES; bytes += buffer.length) {
    fill?.()
    await new Promise((resolve) => socket.write(buffer, resolve))
  }
  await once(socket.end(), 'close')
}

/** Drops what it gets, and sends a file's worth of bytes if it gets nothing. */
function beClient(): void {
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    socket.resume().on('end', () => (socket.bytesRead === 0 ? sendAll(socket) : socket.end()))
  })
  server.listen(0, '127.0.0.1', () => process.send?.((server.address() as AddressInfo).port))
  process.on('disconnect', () => process.exit())
}
