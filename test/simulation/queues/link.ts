import type { Clock, Connection, Endpoint, Host } from '#ternmq/base/host.ts'

/** Longer than the broker waits for a sync or a replica. */
export const RESPONSE_MS_MAX = 6000
const CONNECT_MS_MAX = 1000

/** The connection has ended, as faults allow. */
export class LinkLost extends Error {}

/** A client's connection. Its waits throw `LinkLost`. */
export abstract class Link {
  protected readonly clock: Clock
  protected error: Error | undefined
  /** Must be called when something has arrived. */
  protected wake: (() => void) | undefined

  protected constructor(clock: Clock) {
    this.clock = clock
  }

  protected async untilAny(items: readonly unknown[], withinMs: number): Promise<void> {
    if (items.length === 0 && !this.error)
      await new Promise<void>((resolve) => {
        const timer = this.clock.after(withinMs, resolve)
        this.wake = () => {
          if (items.length === 0 && !this.error) return
          timer.cancel()
          resolve()
        }
      })
    if (items.length === 0 && this.error) throw this.error
  }

  protected end(error: Error): void {
    this.error ??= error
    this.wake?.()
  }
}

/** Connects, does the work, and drops the connection. */
export async function withConnection<Result>(
  { net }: Host,
  address: Endpoint,
  work: (connection: Connection) => Promise<Result>,
): Promise<Result> {
  const connection = await net.connect(address, CONNECT_MS_MAX).catch((cause) => {
    throw new LinkLost('unreachable', { cause })
  })
  try {
    return await work(connection)
  } finally {
    connection.destroy()
  }
}
