import type { Clock, Logger, Timer } from '../../base/host.ts'
import { StepRunner, type Steps } from '../../base/steps.ts'
import type { ClientRegistry } from '../clients/client-registry.ts'
import { ContradictionWatch } from '../clients/contradiction-watch.ts'
import type { PreviousLockHolders } from '../locks/previous-lock-holders.ts'
import type { QueueLocks } from '../locks/queue-locks.ts'

const INTERVAL_MS = 10_000

interface Parts {
  readonly clock: Clock
  readonly log: Logger
  readonly clients: ClientRegistry
  readonly locks: QueueLocks
  readonly previousHolders: PreviousLockHolders
}

/** Regularly removes silent clients and expired locks, and checks the groups that remain. */
export class ClientExpiry {
  readonly #parts: Parts
  readonly #contradictions: ContradictionWatch
  readonly #runner: StepRunner
  #timer: Timer | undefined

  constructor(parts: Parts) {
    this.#parts = parts
    this.#contradictions = new ContradictionWatch(parts.clock, parts.log)
    this.#runner = new StepRunner(parts.clock)
  }

  start(): void {
    const { clock, log } = this.#parts
    this.#timer = clock.after(INTERVAL_MS, () => {
      this.#runner.begin(this.#expire(), (error) =>
        log.error({ err: error }, 'could not remove silent clients and expired locks; retrying'),
      )
      this.start()
    })
  }

  stop(): void {
    this.#timer?.cancel()
    this.#runner.stop()
  }

  *#expire(): Steps {
    const { clients, clock, locks, previousHolders } = this.#parts
    const now = (): number => clock.nowMs()
    yield* clients.expire(now)
    this.#contradictions.check(clients.consumerGroups)
    yield* locks.expire(now)
    previousHolders.expire(now())
  }
}
