import fs from 'node:fs'
import { connect, createServer } from 'node:net'
import { basename, dirname } from 'node:path'
import { errnoOf } from '../../errors.ts'
import type { OwnerState } from '../lock/lock-environment.ts'

/** Maximum length of a socket path. `unix(7)`: 108 bytes on Linux, 104 on macOS, with the terminating zero. */
const PATH_BYTES_MAX = 103

/**
 * Listens on a socket to show that this process is running. This works for all containers of a
 * machine, because the kernel refuses connections as soon as the process has ended for any reason.
 * @returns a function that stops listening; undefined if the system or the file system does not
 *   support such sockets
 */
export function listenAt(path: string): (() => void) | undefined {
  const short = shortPath(path)
  if (!short) return undefined
  const server = createServer((socket) => socket.destroy())
  // Ignore errors, which are emitted in a later turn. The check of `listening` below detects a failure.
  server.on('error', () => undefined)
  // This call binds synchronously, and `exclusive` ensures that in a node:cluster worker too.
  server.listen({ path: short.path, exclusive: true })
  if (!server.listening) {
    short.close()
    return undefined
  }
  server.unref()
  return () => {
    server.close()
    short.close()
  }
}

/** Whether the process that listens on this path is running. `unseen` if this cannot be determined. */
export function ownerStateAt(path: string): Promise<OwnerState> {
  const short = shortPath(path)
  if (!short) return Promise.resolve('unseen')
  return new Promise((resolve) => {
    const socket = connect(short.path)
    const end = (state: OwnerState): void => {
      socket.destroy()
      short.close()
      resolve(state)
    }
    socket.once('connect', () => end('running'))
    socket.once('error', (error) => {
      const errno = errnoOf(error)
      // EAGAIN: the queue of pending connections is full, so the process exists but is suspended
      if (errno === 'EAGAIN') end('running')
      else end(errno === 'ECONNREFUSED' ? 'ended' : 'unseen')
    })
  })
}

/**
 * Returns a path that is short enough for a socket, valid until `close`. On Linux every open
 * directory has a short path in `/proc`.
 */
function shortPath(path: string): { readonly path: string; close(): void } | undefined {
  if (process.platform === 'win32') return undefined
  if (Buffer.byteLength(path) <= PATH_BYTES_MAX) return { path, close: () => undefined }
  if (!fs.existsSync('/proc/self/fd')) return undefined
  const { O_DIRECTORY, O_RDONLY } = fs.constants
  let handle: number
  try {
    handle = fs.openSync(dirname(path), O_RDONLY | O_DIRECTORY)
  } catch (error) {
    if (errnoOf(error) === 'ENOENT') return undefined
    throw error
  }
  return { path: `/proc/self/fd/${handle}/${basename(path)}`, close: () => fs.closeSync(handle) }
}
