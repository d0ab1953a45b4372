import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { createInterface } from 'node:readline'
import { endpointOf } from '#ternmq/base/written/address.ts'

export async function connectLine(address: string): Promise<LineClient> {
  const socket = connect(endpointOf(address))
  await once(socket, 'connect')
  return new LineClient(socket)
}

/** A client of the line gateway. Responses arrive in the order of the requests. */
export class LineClient {
  readonly #socket: Socket
  readonly #lines: string[] = []
  readonly #waiting: ((line: string) => void)[] = []

  constructor(socket: Socket) {
    this.#socket = socket
    const lines = createInterface({ input: socket })
    // a reset ends the waiting requests as any other close does
    lines.on('error', () => socket.destroy())
    lines.on('line', (line) => {
      const next = this.#waiting.shift()
      if (next) next(line)
      else this.#lines.push(line)
    })
    socket.on('close', () => {
      for (const next of this.#waiting.splice(0)) next('')
    })
  }

  /**
   * Sends a request.
   * @returns its response; '' if the connection is closed
   */
  async ask(...words: (string | number)[]): Promise<string> {
    if (this.#socket.destroyed) return this.#lines.shift() ?? ''
    this.#socket.write(`${words.join(' ')}\n`)
    return this.#lines.shift() ?? new Promise<string>((resolve) => this.#waiting.push(resolve))
  }

  async close(): Promise<void> {
    if (this.#socket.closed) return
    this.#socket.destroy()
    await once(this.#socket, 'close')
  }
}
