import assert from 'node:assert/strict'
import { type KafkaState, kafkaState } from '#ternmq/modules/kafka/model/kafka-state.ts'
import { brokerOf, type Group } from '../catalogue/joined-groups.ts'

/** I55: watches which group serves each id. */
export class Coordinators {
  readonly #groups: readonly Group[]
  readonly #ids: readonly string[]
  readonly #terms = new Map<Group, number>()
  /** The group that has served an id last, and its slot epoch. */
  readonly #lasts = new Map<string, { readonly name: string; readonly epoch: number }>()
  moveCount = 0

  constructor(groups: readonly Group[], ids: readonly string[]) {
    this.#groups = groups
    this.#ids = ids
  }

  /** Another group needs a higher epoch. So of two that serve at once, one fails in this call or the next. */
  check(): void {
    for (const group of this.#groups) {
      const slots = this.#stateOf(group)?.slots
      for (const id of this.#ids) if (slots?.isServed(id)) this.#served(id, group.name, slots.epochOf(id))
    }
  }

  #served(id: string, name: string, epoch: number): void {
    const last = this.#lasts.get(id)
    this.#lasts.set(id, { name, epoch })
    if (!last || last.name === name) return
    assert(
      epoch > last.epoch,
      `I55: ${name} coordinates ${id} in epoch ${epoch}, and ${last.name} in ${last.epoch}`,
    )
    this.moveCount++
  }

  /** A replaced Raft leader does not count, because it can commit nothing. */
  #stateOf(group: Group): KafkaState | undefined {
    const brokers = group.machines.flatMap((machine) => brokerOf(machine) ?? [])
    const terms = brokers.map(({ replication }) => replication?.term ?? 0)
    const term = Math.max(this.#terms.get(group) ?? 0, ...terms)
    this.#terms.set(group, term)
    const state = brokers
      .find(({ role }, index) => !role.isSlave && terms[index] === term)
      ?.feature(kafkaState)
    return state?.peers.isStarted ? state : undefined
  }
}
