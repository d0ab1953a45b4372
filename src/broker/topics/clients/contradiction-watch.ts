import type { Clock, Logger } from '../../../base/host.ts'
import { WorkSlices } from '../../../base/work-slices.ts'
import { contradictionAdvice } from '../../../protocol/body/consumer-connection.ts'
import type { ConsumerGroup } from './consumer-group.ts'

/** Members differ for a while when a new version is rolled out. */
const TOLERATED_MS = 60_000

/** Logs groups whose members contradict each other for more than a minute, once until they agree again. */
export class ContradictionWatch {
  readonly #clock: Clock
  readonly #log: Logger
  readonly #open = new WeakMap<ConsumerGroup, { readonly sinceMs: number; isLogged: boolean }>()

  constructor(clock: Clock, log: Logger) {
    this.#clock = clock
    this.#log = log
  }

  /** Called every few seconds. */
  check(groups: readonly ConsumerGroup[]): void {
    void this.#checkAll(groups)
  }

  async #checkAll(groups: readonly ConsumerGroup[]): Promise<void> {
    const slices = new WorkSlices(this.#clock)
    for (const group of groups) {
      this.#check(group)
      if (slices.isDue()) await slices.pause()
    }
  }

  #check(group: ConsumerGroup): void {
    const { name } = group
    const found = group.contradictions(this.#clock.nowMs())
    const known = this.#open.get(group)
    if (found.length === 0) {
      if (known?.isLogged) this.#log.info({ group: name }, `the members of group ${name} agree again`)
      this.#open.delete(group)
      return
    }
    const nowMs = this.#clock.monoMs()
    if (!known) this.#open.set(group, { sinceMs: nowMs, isLogged: false })
    if (!known || known.isLogged || nowMs - known.sinceMs < TOLERATED_MS) return
    known.isLogged = true
    const texts = found.map(({ kind, text }) => {
      const { effect, todo } = contradictionAdvice[kind]
      return `${text}. ${effect}. To correct it, ${todo}`
    })
    this.#log.warn(
      { group: name, kinds: found.map(({ kind }) => kind) },
      `the members of group ${name} contradict each other: ${texts.join('. Also: ')}`,
    )
  }
}
