import { type Client, connect } from '#ternmq/client/index.ts'
import { poll } from '../peer/interruption.ts'

const INTERVAL_MS = 10
const ACKNOWLEDGED_MS_MAX = 60_000
/** A send that takes longer has probably waited for a slow sync. */
const NORMAL_MS_MAX = 500

/**
 * A producer of `ternmq/client` with default settings. It begins a send every 10 ms, whether or not
 * earlier ones have ended, as a service does for its requests.
 */
export class SteadySender {
  /** Reason of each send that was rejected, or ended with another status than SEND_OK. */
  readonly failures: string[] = []
  /** When the last send has ended that failed or was slow. */
  abnormalMs = 0
  readonly #client: Client
  readonly #timer: NodeJS.Timeout
  readonly #pending = new Set<Promise<void>>()
  #awaited: { readonly sinceMs: number; acknowledgedMs?: number } | undefined

  private constructor(client: Client, topic: string) {
    this.#client = client
    const producer = client.producer()
    const body = Buffer.alloc(100, 'a')
    this.#timer = setInterval(() => {
      const beganMs = performance.now()
      const send: Promise<void> = producer
        .send({ topic, body })
        .then(
          ({ status }) => (status === 'SEND_OK' ? this.#acknowledged(beganMs) : this.#failed(status)),
          (error: unknown) => this.#failed(error),
        )
        .finally(() => this.#pending.delete(send))
      this.#pending.add(send)
    }, INTERVAL_MS)
  }

  static async start(namesrv: string, topic: string): Promise<SteadySender> {
    return new SteadySender(await connect({ namesrv }), topic)
  }

  /**
   * Waits for the acknowledgement of a send that begins after this call. One of an earlier send may
   * already be on its way.
   * @returns the time until then, in milliseconds
   * @throws Error with the last failure if there is none for a minute
   */
  async nextAcknowledged(): Promise<number> {
    const sinceMs = performance.now()
    this.#awaited = { sinceMs }
    const acknowledgedMs = await poll(
      () => this.#awaited?.acknowledgedMs ?? Promise.reject(this.failures.at(-1)),
      {
        what: 'an acknowledged send',
        withinMs: ACKNOWLEDGED_MS_MAX,
        everyMs: INTERVAL_MS,
        isFinal: () => false,
      },
    )
    return acknowledgedMs - sinceMs
  }

  /** Waits until the sends that have begun so far have ended. */
  async settled(): Promise<void> {
    await Promise.all(this.#pending)
  }

  async stop(): Promise<void> {
    clearInterval(this.#timer)
    await this.#client.close({ drainMs: 0 })
  }

  #acknowledged(beganMs: number): void {
    if (performance.now() - beganMs > NORMAL_MS_MAX) this.abnormalMs = performance.now()
    if (this.#awaited && beganMs >= this.#awaited.sinceMs) this.#awaited.acknowledgedMs ??= performance.now()
  }

  #failed(reason: unknown): void {
    this.abnormalMs = performance.now()
    this.failures.push(String(reason))
  }
}
