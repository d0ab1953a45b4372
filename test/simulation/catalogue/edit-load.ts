import assert from 'node:assert/strict'
import { messageOf } from '#ternmq/base/errors.ts'
import type { CatalogueDraft } from '#ternmq/broker/tables/catalogue/section.ts'
import type { EntryKind } from '#ternmq/protocol/catalogue/entry.ts'
import type { ServerMachine } from '../cluster/server-machine.ts'
import { brokerOf } from './joined-groups.ts'
import { anyOf, note, type Stage } from './stage.ts'

const LISTS: EntryKind<{ text: string }> = { name: 'list', read: (fields) => ({ text: fields.text('text') }) }

/**
 * I49: leaders read one entry, or append a unique word to it. The last value shows the order of all writes, so the check
 * for linearizability needs no search.
 */
export class EditLoad {
  readonly #stage: Stage
  /** The longest result so far. */
  #known = ''
  readonly #refused: string[] = []
  #count = 0

  constructor(stage: Stage) {
    this.#stage = stage
  }

  /** Two edits at once make conflicts likely. Former leaders that do not know their successor take part. */
  async step(): Promise<void> {
    const { random, site } = this.#stage
    const leaders = site.machines.filter((machine) => brokerOf(machine)?.catalogue.changes)
    if (leaders.length === 0) return
    for (const machine of [anyOf(random, leaders), anyOf(random, leaders)])
      machine.process.run(() => void this.#edit(machine, anyOf(random, ['', `<${this.#count++}>`])))
  }

  check(): void {
    const last = this.#stage.site.brokers[0]?.catalogue.get(LISTS, '')?.text ?? ''
    const words: string[] = last.match(/<\d+>/g) ?? []
    assert(
      last.startsWith(this.#known),
      `I49: the catalogue has ${last}, but an edit returned ${this.#known}`,
    )
    assert(new Set(words).size === words.length, `I49: an edit was recorded twice: ${last}`)
    for (const word of this.#refused)
      assert(!words.includes(word), `I49: ${word} was refused, but is recorded`)
  }

  async #edit({ address, process, system }: ServerMachine, word: string): Promise<void> {
    const before = this.#known
    const append = (draft: CatalogueDraft): string => {
      const text = (draft.get(LISTS, '')?.text ?? '') + word
      if (word !== '') draft.set(LISTS, '', { text })
      return text
    }
    let result: string | undefined
    try {
      result = await system?.broker?.catalogue.change(append, { reach: 'here' })
    } catch (error) {
      const isRefused = !process.isDead && messageOf(error).includes('Nothing was changed')
      if (isRefused) this.#refused.push(word)
      note(this.#stage, isRefused ? 'edit refused' : 'edit unknown')
    }
    if (result === undefined || process.isDead) return
    note(this.#stage, 'edit confirmed')
    if (result.startsWith(this.#known)) this.#known = result
    else if (!(result.startsWith(before) && this.#known.startsWith(result)))
      this.#stage.failure ??= new Error(`I49: an edit at ${address} returned ${result} after ${this.#known}`)
  }
}
