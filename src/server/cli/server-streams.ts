import { closeSync, writeSync } from 'node:fs'
import { isatty } from 'node:tty'
import type { Clock } from '../../base/host.ts'
import { LineWriter } from './line-writer.ts'

/** Time at the end of the process for a slow reader to take the last lines. */
const LAST_LINES_MS = 1000
const LAST_LINES_POLL_MS = 10

/** Standard output or standard error. Pipes, sockets and terminals have a handle, files do not. */
type Standard = NodeJS.WriteStream & {
  readonly fd: number
  readonly _handle?: { setBlocking?(isBlocking: boolean): number }
}

/** The standard streams of a server. None of them can block or end the process. */
export class ServerStreams {
  readonly log: LineWriter
  readonly errors: LineWriter
  readonly #logStream: Standard

  /** @param isOutputTaken whether standard output has other content, so that the log uses standard error */
  constructor(clock: Clock, isOutputTaken: boolean) {
    this.errors = writerOf(process.stderr, clock)
    this.log = isOutputTaken ? this.errors : writerOf(process.stdout, clock)
    this.#logStream = isOutputTaken ? process.stderr : process.stdout
    const terminals = [0, 1, 2].filter((fd) => isatty(fd))
    process.once('exit', () => {
      this.#writeLastLines()
      // Node.js resets the mode of its terminals at the exit, and aborts if one was closed
      for (const fd of terminals) if (!isatty(fd)) closeSync(fd)
    })
  }

  /** The terminal to which the log goes. */
  get terminal(): 'none' | 'open' | 'closed' {
    if (!this.#logStream.isTTY) return 'none'
    return isatty(this.#logStream.fd) ? 'open' : 'closed'
  }

  printError(text: string): void {
    this.errors.write(`ternmq: ${text}\n`)
  }

  #writeLastLines(): void {
    const writers = [this.errors, this.log]
    const never = new Int32Array(new SharedArrayBuffer(4))
    for (
      let ms = 0;
      ms < LAST_LINES_MS && writers.some(({ isBehind }) => isBehind);
      ms += LAST_LINES_POLL_MS
    ) {
      Atomics.wait(never, 0, 0, LAST_LINES_POLL_MS)
      for (const writer of writers) writer.flush()
    }
  }
}

function writerOf(stream: Standard, clock: Clock): LineWriter {
  // other commands end when their reader does. Node.js also writes to the stream itself, such as warnings
  stream.removeAllListeners('error')
  stream.on('error', () => writer.lostCount++)
  const isWindows = process.platform === 'win32'
  const writer: LineWriter = new LineWriter((bytes) => {
    // only the stream can write Unicode and colours to a Windows console
    if (isWindows && stream.isTTY) {
      stream.write(bytes)
      return bytes.length
    }
    // Node.js makes terminals blocking. Pipes become so whenever a process that shares them starts or ends
    if (!isWindows) stream._handle?.setBlocking?.(false)
    return writeSync(stream.fd, bytes)
  }, clock)
  return writer
}
