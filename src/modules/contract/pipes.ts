import type { Connection, Host } from '../../base/host.ts'
import { RateLimitedLog } from '../../base/rate-limited-log.ts'
import type { Turn } from '../../base/turn.ts'
import { waitUntil } from '../../base/wait-until.ts'
import { WorkSlices } from '../../base/work-slices.ts'
import type { ConnectionBudget } from '../../transport/connection-budget.ts'
import { PEER_LIMITS, type PeerParts } from '../../transport/peer-link.ts'
import { Pipe } from '../../transport/pipe.ts'

/** Time to wait for pipes to drain: slightly longer than a gateway waits for its last responses. */
const DRAIN_MS_MAX = 3500

/** Limits closes per event-loop turn, because thousands at once would delay Raft heartbeats. */
const CLOSES_PER_TURN = 64

export interface PipeParts {
  readonly host: Pick<Host, 'clock' | 'log'>
  readonly turn: Turn
  readonly budget: ConnectionBudget
  /** Whether `closeSoon` resets a connection. Default: false. */
  readonly resets?: boolean | undefined
}

/** Client connections that are proxied to the leader of this or another broker group. `To` describes the target. */
export class ProxyPipes<To> {
  readonly log: RateLimitedLog
  readonly #open = new Map<Pipe, To>()
  readonly open: ReadonlyMap<Pipe, To> = this.#open
  readonly #parts: PeerParts & Pick<PipeParts, 'budget' | 'resets'>
  /** Pipes and connections that are queued for closing. */
  readonly #closing = new Set<Pipe | Connection>()
  readonly #slices: WorkSlices
  isClosed = false

  constructor({ budget, host: { clock, log }, resets, turn }: PipeParts) {
    this.log = new RateLimitedLog(log, clock)
    this.#slices = new WorkSlices(clock, CLOSES_PER_TURN)
    this.#parts = { clock, turn, log: this.log, pool: budget.pool, limits: PEER_LIMITS, budget, resets }
  }

  /** Admits a client to the connection budget, or closes it. An admitted one must go to `add` or `closeSoon`. */
  admit(client: Connection): boolean {
    const reason = this.#parts.budget.admit(client.remote.host)
    if (reason === undefined) return true
    this.log.warn({ peer: client.remote, reason }, 'too many connections; rejected new ones')
    client.destroy()
    return false
  }

  add(client: Connection, upstream: Connection, to: To, ended?: () => void): void {
    const { budget } = this.#parts
    const onClosed = (): void => {
      this.#open.delete(pipe)
      budget.release(client.remote.host)
      ended?.()
    }
    const link = { id: budget.nextId(), connection: client, onClosed, ...this.#parts }
    const pipe: Pipe = new Pipe(link, upstream, () => this.closeSoon(pipe))
    this.#open.set(pipe, to)
  }

  endWhere(isOver: (to: To) => boolean): void {
    for (const [pipe, to] of this.#open) if (isOver(to)) this.closeSoon(pipe)
  }

  closeSoon(item: Pipe | Connection): void {
    const isIdle = this.#closing.size === 0
    this.#closing.add(item)
    if (isIdle) void this.#closeInSlices()
  }

  /** Closes all pipes. @param drains whether a pipe's target closes it itself, after its last responses */
  async close(drains: (to: To) => boolean): Promise<void> {
    this.isClosed = true
    const isDrained = (): boolean => ![...this.#open.values()].some(drains)
    if (!isDrained()) await waitUntil(this.#parts.clock, isDrained, DRAIN_MS_MAX)
    for (const pipe of this.#open.keys()) pipe.end()
  }

  async #closeInSlices(): Promise<void> {
    for (const item of this.#closing) {
      if (!this.isClosed && this.#slices.isDue()) await this.#slices.pause()
      if (item instanceof Pipe) item.end()
      else {
        this.#parts.budget.release(item.remote.host)
        item.destroy(this.#parts.resets)
      }
      this.#closing.delete(item)
    }
  }
}
