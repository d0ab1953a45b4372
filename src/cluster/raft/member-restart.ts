import { errnoOf, messageOf } from '../../base/errors.ts'
import type { Host } from '../../base/host.ts'
import { waitUntil } from '../../base/wait-until.ts'
import type { MemberBroker } from './member-broker.ts'

/** Pause before the broker starts again after an error. */
export const RETRY_MS = 1000

/** Closes the broker of a member, and tries to open the next one until that succeeds. */
export class MemberRestart {
  /** Why the broker is not running. Empty if it runs, or restarts without an error. */
  problem = ''
  readonly #host: Host
  readonly #open: () => Promise<void>
  #running: Promise<void> | undefined
  #isClosed = false

  constructor(host: Host, open: () => Promise<void>) {
    this.#host = host
    this.#open = open
  }

  /**
   * Closes the old broker and opens a new one. @param prepare called while the store is closed
   * @param rest the old broker's store stays open, but idle, until this resolves
   */
  begin(old: MemberBroker, prepare: () => void, pauseMs: number, rest?: Promise<void>): void {
    const reopen = (): Promise<void> => this.#reopen(old, prepare, pauseMs)
    if (rest) old.broker.scope.close()
    this.#running = rest ? rest.then(reopen) : reopen()
  }

  /** Makes no further attempt, and resolves when the present one has ended. */
  async close(): Promise<void> {
    this.#isClosed = true
    await this.#running
  }

  async #reopen(old: MemberBroker, prepare: () => void, pauseMs: number): Promise<void> {
    const { clock, log } = this.#host
    // Wait one turn, so that pending votes and responses are sent first.
    await new Promise<void>((resolve) => void clock.after(0, resolve))
    await old
      .close(false)
      .catch((error) => log.error({ error: messageOf(error) }, 'could not close the store cleanly'))
    for (let waitMs = pauseMs, isPrepared = false; ; waitMs = RETRY_MS) {
      await waitUntil(clock, () => this.#isClosed, waitMs)
      if (this.#isClosed) return
      try {
        if (!isPrepared) prepare()
        isPrepared = true
        await this.#open()
        return
      } catch (error) {
        this.#couldNotOpen(error)
      }
    }
  }

  #couldNotOpen(error: unknown): void {
    if (this.#isClosed) return
    const advice = errnoOf(error) === 'ENOSPC' ? 'Free space on its disk' : 'Check its disk and its log'
    const problem = `its broker cannot start, and tries again every second: ${messageOf(error)}. ${advice}`
    if (problem !== this.problem)
      this.#host.log.error({}, `the broker of this member cannot start; retrying: ${messageOf(error)}`)
    this.problem = problem
  }
}
