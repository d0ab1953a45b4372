import { MqError } from '../../base/errors.ts'
import { CATALOGUE } from '../../base/release.ts'
import { STEPS_PER_READING, WorkSlices } from '../../base/work-slices.ts'
import type { Draft, Section } from '../../broker/tables/catalogue/section.ts'
import { SharedChanges } from '../../broker/tables/catalogue/shared-changes.ts'
import { SharedDraft } from '../../broker/tables/catalogue/shared-draft.ts'
import { type AdoptCall, KEYS_PER_COMMIT } from '../../protocol/catalogue/adoption.ts'
import { disputeKey } from '../../protocol/catalogue/disputes.ts'
import { EntryLog, valueIn } from '../../protocol/catalogue/entry-log.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import type { Participant } from '../catalogue/participant.ts'
import { KeyEdit } from './key-edit.ts'

const APPLY_MS_MAX = 60_000

/**
 * Brings a group with content into a catalogue. It records its differences before it gets a copy, so no entry
 * overwrites them. Each step can be repeated.
 */
export class Adoption {
  readonly #own: Participant
  readonly #slices: WorkSlices

  constructor(own: Participant) {
    this.#own = own
    this.#slices = new WorkSlices(own.broker.host.clock, 4096)
  }

  /** Changes at this broker wait meanwhile, and then go through the catalogue. */
  run({ keeper, leaves, undecided }: AdoptCall): Promise<void> {
    const { catalogue, store } = this.#own.broker
    const holders = new Map(undecided.map(({ groups, id }) => [id, groups]))
    return catalogue.hold(async () => {
      // older replicas must be refused before the catalogue names this group
      store.features.use(CATALOGUE)
      if (leaves || !catalogue.isJoined) await this.#forget()
      if (!catalogue.isJoined)
        await (keeper === catalogue.group ? this.#own.found(CATALOGUE.level) : this.#join(keeper, holders))
      const isFirst = [...catalogue.all(GROUPS)].length === 1 && catalogue.isKeeper
      await this.#applied()
      await this.#change([...holders.keys()], (key, id) => key.isKnown || key.dispute(holders.get(id) ?? []))
      await this.#change(
        await this.#strays(),
        (key) => this.#isStray(key.section, key.name) && key.adopt(isFirst),
      )
    })
  }

  async #forget(): Promise<void> {
    const { catalogue } = this.#own.broker
    if (catalogue.isJoined) {
      await this.#applied()
      catalogue.table.clear()
    }
    for (const section of catalogue.sections.values()) await section.forget?.()
  }

  async #join(keeper: string, holders: ReadonlyMap<string, readonly string[]>): Promise<void> {
    const { broker, link, remote } = this.#own
    const { catalogue } = broker
    const log = new EntryLog()
    const catchUp = async (): Promise<void> => {
      do log.take(await remote.read({ from: log.position, waitMs: 0 }))
      while (!log.isWhole)
    }
    const adopt = async (kind: string, keys: readonly string[]): Promise<boolean> => {
      const draft = new SharedDraft(log)
      for (const key of keys) {
        const id = disputeKey(kind, key)
        const [edit, groups] = [new KeyEdit(catalogue, draft, id, log), holders.get(id)]
        // the catalogue does not know the defaults of the joined groups
        if (groups?.includes(catalogue.group) && !edit.isKnown) edit.dispute(groups)
        else edit.adopt(false)
      }
      const { commit } = draft
      return commit.writes.length === 0 || !(await link.commit(commit)).isConflict
    }
    remote.use(keeper)
    await catchUp()
    for (const [kind, section] of catalogue.sections) {
      const keys = new Set(section.keys())
      for (const { key } of log.entriesOf(kind)) keys.add(key)
      for await (const part of this.#partsOf([...keys])) while (!(await adopt(kind, part))) await catchUp()
    }
    await this.#own.join(keeper)
  }

  /** At the founder, these are all keys. Elsewhere, they are the topics that clients have created meanwhile. */
  async #strays(): Promise<string[]> {
    const ids: string[] = []
    for (const [kind, section] of this.#own.broker.catalogue.sections)
      for (const key of [...section.keys()]) {
        if (this.#slices.isDue(STEPS_PER_READING)) await this.#slices.pause()
        if (this.#isStray(section, key)) ids.push(disputeKey(kind, key))
      }
    return ids
  }

  /** Whether no entry accounts for what this group has. A deletion that is not applied yet must not be undone. */
  #isStray({ kind, placement }: Section<unknown>, key: string): boolean {
    const { applied, log } = this.#own.broker.catalogue.table
    const entry = log.entry(kind.name, key)
    if (!entry) return true
    if (!placement || entry.revision > applied) return false
    return entry.text === undefined || !placement.isHere(valueIn(kind, entry))
  }

  async #change(ids: readonly string[], edit: (key: KeyEdit, id: string) => void): Promise<void> {
    const { broker, link } = this.#own
    // `Catalogue.change` would wait for the end of the hold
    const changes = new SharedChanges(broker, link)
    for await (const part of this.#partsOf(ids))
      await changes.run((draft: Draft) => {
        for (const id of part) edit(new KeyEdit(broker.catalogue, draft, id), id)
      }, 'here')
  }

  async *#partsOf(keys: readonly string[]): AsyncGenerator<string[]> {
    for (let at = 0; at < keys.length; at += KEYS_PER_COMMIT) {
      await this.#slices.pause()
      if (!this.#own.seat.isLeader)
        throw new MqError('notLeader', 'the leader has changed during the adoption')
      yield keys.slice(at, at + KEYS_PER_COMMIT)
    }
  }

  async #applied(): Promise<void> {
    const { broker, seat } = this.#own
    const { catalogue } = broker
    const { head } = catalogue.position
    if (await catalogue.until(() => catalogue.applied >= head, APPLY_MS_MAX)) return
    throw new MqError(
      'timeout',
      `${catalogue.group} has not applied the catalogue yet. ${seat.status().problem}`,
    )
  }
}
