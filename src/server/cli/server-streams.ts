import { closeSync, writeSync } from 'node:fs'
import { isatty } from 'node:tty'
import type { Clock } from '../../base/host.ts'
import { LineWriter } from './line-writer.ts'

/** How long the process waits at exit for a slow reader to take the last lines. */
const LAST_LINES_MS = 1000
const LAST_LINES_POLL_MS = 10

/** Standard output or standard error. Pipes, sockets and terminals have a handle, files do not. */
type StandardStream = NodeJS.WriteStream & {
  readonly fd: number
  readonly _handle?: { setBlocking?(isBlocking: boolean): number }
}

/** A server's stdout and stderr, wrapped so that neither can block or crash the process. */
export class ServerStreams {
  readonly log: LineWriter
  readonly errors: LineWriter
  readonly #logStream: StandardStream

  /** @param isOutputTaken whether standard output is used for other content, so that the log goes to standard error */
  constructor(clock: Clock, isOutputTaken: boolean) {
    this.errors = writerOf(process.stderr, clock)
    this.log = isOutputTaken ? this.errors : writerOf(process.stdout, clock)
    this.#logStream = isOutputTaken ? process.stderr : process.stdout
    const terminals = [0, 1, 2].filter((fd) => isatty(fd))
    process.once('exit', () => {
      this.#writeLastLines()
      // Close dead terminals first: at exit, Node.js resets their mode, and aborts if a terminal is gone.
      for (const fd of terminals) if (!isatty(fd)) closeSync(fd)
    })
  }

  /** The state of the terminal to which the log is written. */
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

function writerOf(stream: StandardStream, clock: Clock): LineWriter {
  // Remove the handler that exits on a closed pipe. Keep ignoring errors, as Node.js writes its warnings here too.
  stream.removeAllListeners('error')
  stream.on('error', () => writer.lostCount++)
  const isWindows = process.platform === 'win32'
  const writer: LineWriter = new LineWriter((bytes) => {
    // On a Windows console, only the stream can write Unicode and colours.
    if (isWindows && stream.isTTY) {
      stream.write(bytes)
      return bytes.length
    }
    // Set non-blocking mode for each write: Node.js makes terminals blocking, and other processes can reset a pipe.
    if (!isWindows) stream._handle?.setBlocking?.(false)
    return writeSync(stream.fd, bytes)
  }, clock)
  return writer
}
