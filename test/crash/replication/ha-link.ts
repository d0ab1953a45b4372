import { once } from 'node:events'
import { connect, createServer, type Server, type Socket } from 'node:net'
import { setTimeout as pause } from 'node:timers/promises'
import type { TestEnd } from '../../harness/test-end.ts'

/**
 * What happens to the connection between master and slave. `reports` and `log`: that direction
 * stalls. `slow`: bytes arrive late and in small pieces. `closed`: there is no connection.
 */
export type LinkState = 'open' | 'closed' | 'log' | 'reports' | 'slow'

/** Size of the pieces on a slow connection, and the pause after each. */
const PIECE_BYTES = 7001
const PIECE_PAUSE_MS = 10

/** How often a stalled direction looks whether it may continue. */
const POLL_MS = 2

/** A TCP proxy between a slave and its master's haListenPort. */
export class HaLink {
  readonly #server: Server
  readonly #sockets = new Set<Socket>()
  #masterPort = 0
  #state: LinkState = 'open'

  private constructor() {
    this.#server = createServer({ pauseOnConnect: true }, (slave) => this.#accept(slave))
  }

  static async listen(port: number, cleanup: TestEnd): Promise<HaLink> {
    const link = new HaLink()
    link.#server.listen(port, '127.0.0.1')
    await once(link.#server, 'listening')
    cleanup.after(() => {
      link.set('closed')
      link.#server.close()
    })
    return link
  }

  /** Leads new connections to this port. */
  leadTo(masterPort: number): void {
    this.#masterPort = masterPort
  }

  set(state: LinkState): void {
    this.#state = state
    if (state === 'closed') for (const socket of this.#sockets) socket.destroy()
  }

  #accept(slave: Socket): void {
    if (this.#state === 'closed') {
      slave.destroy()
      return
    }
    const master = connect({ host: '127.0.0.1', port: this.#masterPort })
    for (const socket of [slave, master]) {
      this.#sockets.add(socket)
      socket.setNoDelay(true)
      // `close` follows, and ends the other side
      socket.on('error', () => undefined)
      socket.once('close', () => {
        this.#sockets.delete(socket)
        slave.destroy()
        master.destroy()
      })
    }
    this.#carry(slave, master, 'reports')
    this.#carry(master, slave, 'log')
  }

  #carry(from: Socket, to: Socket, way: 'log' | 'reports'): void {
    from.on('data', (chunk: Buffer) => {
      from.pause()
      void this.#pass(chunk, to, way).then(() => from.resume())
    })
    from.resume()
  }

  async #pass(chunk: Buffer, to: Socket, way: 'log' | 'reports'): Promise<void> {
    for (let at = 0; at < chunk.length; ) {
      while ((this.#state === way || to.writableNeedDrain) && !to.destroyed) await pause(POLL_MS)
      if (to.destroyed) return
      const isSlow = this.#state === 'slow'
      const piece = isSlow ? chunk.subarray(at, at + PIECE_BYTES) : chunk.subarray(at)
      at += piece.length
      to.write(piece)
      if (isSlow) await pause(PIECE_PAUSE_MS)
    }
  }
}
