import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'

/** Enough to keep the connection open. */
const BYTES_PER_SECOND = 2000

/** Connects a slave with its master, like a network that can become very slow. */
export class SlowRelay {
  readonly #server = createServer((slave) => this.#join(slave))
  readonly #masterPort: number
  /** The connection to the master for each one of the slave. */
  readonly #masters = new Map<Socket, Socket>()
  #timer: NodeJS.Timeout | undefined

  constructor(masterPort: number) {
    this.#masterPort = masterPort
  }

  /** @returns the port for the slave */
  async listen(): Promise<number> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening')
    return (this.#server.address() as AddressInfo).port
  }

  slowDown(): void {
    this.#timer = setInterval(() => {
      for (const [slave, master] of this.#masters) pass(master, slave, BYTES_PER_SECOND)
    }, 1000)
  }

  speedUp(): void {
    clearInterval(this.#timer)
    this.#timer = undefined
    for (const [slave, master] of this.#masters) pass(master, slave, Number.POSITIVE_INFINITY)
  }

  close(): void {
    clearInterval(this.#timer)
    this.#server.close()
    for (const slave of this.#masters.keys()) slave.destroy()
  }

  #join(slave: Socket): void {
    const master = connect(this.#masterPort, '127.0.0.1')
    this.#masters.set(slave, master)
    const close = (): void => {
      this.#masters.delete(slave)
      slave.destroy()
      master.destroy()
    }
    for (const socket of [slave, master]) socket.on('error', close).on('close', close)
    slave.pipe(master)
    master.on('readable', () => {
      if (!this.#timer) pass(master, slave, Number.POSITIVE_INFINITY)
    })
  }
}

function pass(from: Socket, to: Socket, bytesMax: number): void {
  const bytes: Buffer | null = from.read(Math.min(from.readableLength, bytesMax))
  if (bytes) to.write(bytes)
}
