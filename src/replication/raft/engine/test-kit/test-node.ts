import assert from 'node:assert/strict'
import type { Engine, EngineEntry, EngineMessage, EngineOptions, EngineRole, Ready } from '../engine.ts'

export type Stored = EngineOptions['stored']
export type Members = Pick<Stored, 'voters' | 'learners'>

/** What a node needs of its group. */
export interface Surroundings {
  createEngine(node: number, stored: Stored): Engine
  sawReady(node: number, ready: Ready): void
  sawApplied(entry: EngineEntry): void
  send(from: number, message: EngineMessage): void
  /** Stands for the content of a snapshot. */
  membersAt(index: number): Members
}

export const NOTHING_STORED: Stored = {
  base: { index: 0, term: 0 },
  entries: [],
  term: 0,
  vote: 0,
  committed: 0,
  applied: 0,
  voters: [],
  learners: [],
}

/** An engine with a disk in memory. A test decides when it persists and applies. */
export class TestNode {
  readonly id: number
  engine: Engine
  stored: Stored
  role: EngineRole = 'follower'
  leader = 0
  applicable: number
  isDiskStalled = false
  isApplyStalled = false
  readonly #group: Surroundings
  #unpersisted: Ready[] = []

  constructor(id: number, stored: Stored, group: Surroundings) {
    this.id = id
    this.stored = stored
    this.applicable = stored.applied
    this.#group = group
    this.engine = group.createEngine(id, stored)
  }

  get lastIndex(): number {
    return this.stored.base.index + this.stored.entries.length
  }

  /** Loses what is not persisted. */
  restart(changed: Partial<Stored> = {}): void {
    this.stored = { ...this.stored, ...changed }
    this.#unpersisted = []
    this.role = 'follower'
    this.leader = 0
    this.applicable = this.stored.applied
    this.engine = this.#group.createEngine(this.id, this.stored)
  }

  /** @returns whether there was something to do */
  work(): boolean {
    const ready = this.engine.ready()
    if (ready !== undefined) this.#take(ready)
    const persists = !this.isDiskStalled && this.#unpersisted.length > 0
    if (persists) for (const each of this.#unpersisted.splice(0)) this.#persist(each)
    return this.#apply() || persists || ready !== undefined
  }

  /** Offers a snapshot of the last applied entry, and forgets the entries up to it. */
  compact(): void {
    const { base, entries, applied } = this.stored
    const last = entries[applied - base.index - 1] ?? base
    const at = { index: last.index, term: last.term }
    this.engine.offerSnapshot(at, this.stored.voters, this.stored.learners)
    this.engine.compact(applied)
    this.stored = { ...this.stored, base: at, entries: entries.slice(applied - base.index) }
  }

  #take(ready: Ready): void {
    assert.ok(ready.applicable >= this.applicable, 'applicable has decreased')
    assert.ok(ready.term >= this.stored.term, 'the term has decreased')
    this.#group.sawReady(this.id, ready)
    this.role = ready.role
    this.leader = ready.leader
    this.applicable = ready.applicable
    this.stored = { ...this.stored, term: ready.term, vote: ready.vote }
    this.#unpersisted.push(ready)
    for (const message of ready.messages) this.#group.send(this.id, message)
  }

  #persist({ number, snapshot, entries, persistedMessages }: Ready): void {
    if (snapshot !== undefined) {
      const { index } = snapshot
      const state = { base: snapshot, entries: [], committed: index, applied: index }
      this.stored = { ...this.stored, ...state, ...this.#group.membersAt(index) }
    }
    const [first] = entries
    if (first !== undefined) {
      assert.ok(first.index > this.stored.applied && first.index <= this.lastIndex + 1)
      const kept = this.stored.entries.slice(0, first.index - this.stored.base.index - 1)
      this.stored = { ...this.stored, entries: [...kept, ...entries] }
    }
    this.engine.persisted(number)
    for (const message of persistedMessages) this.#group.send(this.id, message)
  }

  #apply(): boolean {
    const { base, entries, applied } = this.stored
    const index = this.applicable
    if (this.isApplyStalled || index <= applied || this.#unpersisted.some(({ snapshot }) => snapshot))
      return false
    assert.ok(index <= this.lastIndex, 'an entry is applicable before it is persisted')
    const batch = entries.slice(applied - base.index, index - base.index)
    for (const entry of batch) this.#group.sawApplied(entry)
    this.stored = { ...this.stored, committed: index, applied: index, ...this.#group.membersAt(index) }
    this.engine.applied(index)
    return true
  }
}
