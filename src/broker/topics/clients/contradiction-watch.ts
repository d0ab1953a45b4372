import type { Clock, Logger } from '../../../base/host.ts'
import { WorkSlices } from '../../../base/work-slices.ts'
import { mismatchAdvice } from '../../../protocol/body/consumer-connection.ts'
import type { ConsumerGroup } from './consumer-group.ts'

/** How long members may disagree without a warning. They do so while a new version is rolled out. */
const TOLERATED_MS = 60_000

/** Warns once about each group whose members have conflicting settings for over a minute, until they agree again. */
export class ContradictionWatch {
  readonly #clock: Clock
  readonly #log: Logger
  readonly #ongoingConflicts = new WeakMap<ConsumerGroup, { readonly sinceMs: number; isLogged: boolean }>()

  constructor(clock: Clock, log: Logger) {
    this.#clock = clock
    this.#log = log
  }

  /** Checks the groups for members with conflicting settings. Called every few seconds. */
  check(groups: readonly ConsumerGroup[]): void {
    void this.#checkAll(groups)
  }

  async #checkAll(groups: readonly ConsumerGroup[]): Promise<void> {
    const slices = new WorkSlices(this.#clock)
    for (const group of groups) {
      this.#warnIfConflicting(group)
      if (slices.isDue()) await slices.pause()
    }
  }

  #warnIfConflicting(group: ConsumerGroup): void {
    const { name } = group
    const found = group.contradictions(this.#clock.nowMs())
    const known = this.#ongoingConflicts.get(group)
    if (found.length === 0) {
      if (known?.isLogged) this.#log.info({ group: name }, `the members of group ${name} agree again`)
      this.#ongoingConflicts.delete(group)
      return
    }
    const nowMs = this.#clock.monoMs()
    if (!known) this.#ongoingConflicts.set(group, { sinceMs: nowMs, isLogged: false })
    if (!known || known.isLogged || nowMs - known.sinceMs < TOLERATED_MS) return
    known.isLogged = true
    const texts = found.map(({ kind, text }) => {
      const { effect, todo } = mismatchAdvice[kind]
      return `${text}. ${effect}. To correct it, ${todo}`
    })
    this.#log.warn(
      { group: name, kinds: found.map(({ kind }) => kind) },
      `the members of group ${name} contradict each other: ${texts.join('. Also: ')}`,
    )
  }
}
