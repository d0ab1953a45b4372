import { MqError } from '../../base/errors.ts'
import { CATALOGUE_FEATURE } from '../../base/release.ts'
import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../base/work-slices.ts'
import type { CatalogueDraft, CatalogueSection } from '../../broker/tables/catalogue/section.ts'
import { SharedChanges } from '../../broker/tables/catalogue/shared-changes.ts'
import { SharedDraft } from '../../broker/tables/catalogue/shared-draft.ts'
import { type AdoptCall, KEYS_PER_COMMIT } from '../../protocol/catalogue/adoption.ts'
import { disputeKey } from '../../protocol/catalogue/disputes.ts'
import { EntryLog, valueIn } from '../../protocol/catalogue/entry-log.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import type { CatalogueParticipant } from '../catalogue/participant.ts'
import { KeyConflictEdit } from './key-edit.ts'

const APPLY_MS_MAX = 60_000

/**
 * Joins a broker group that already has data to a catalogue. Records the group's conflicting keys before it gets a
 * catalogue copy, so that no entry overwrites them. Each step can be repeated.
 */
export class Adoption {
  readonly #participant: CatalogueParticipant
  readonly #slices: WorkSlices

  constructor(own: CatalogueParticipant) {
    this.#participant = own
    this.#slices = new WorkSlices(own.broker.host.clock, 4096)
  }

  /** Runs the adoption. Changes at this broker wait meanwhile, and then go through the catalogue. */
  run({ keeper, leaves, undecided }: AdoptCall): Promise<void> {
    const { catalogue, store } = this.#participant.broker
    const holders = new Map(undecided.map(({ groups, id }) => [id, groups]))
    return catalogue.hold(async () => {
      // Mark the format feature first: older replicas must be refused before the catalogue lists this group.
      store.features.use(CATALOGUE_FEATURE)
      if (leaves || !catalogue.isJoined) await this.#leaveOldCatalogue()
      if (!catalogue.isJoined)
        await (keeper === catalogue.group
          ? this.#participant.found(CATALOGUE_FEATURE.level)
          : this.#join(keeper, holders))
      const isFirst = [...catalogue.all(GROUPS)].length === 1 && catalogue.isKeeper
      await this.#waitUntilApplied()
      await this.#editKeys(
        [...holders.keys()],
        (key, id) => key.isKnown || key.dispute(holders.get(id) ?? []),
      )
      await this.#editKeys(
        await this.#unrecordedKeys(),
        (key) => this.#isUnrecorded(key.section, key.name) && key.adopt(isFirst),
      )
    })
  }

  async #leaveOldCatalogue(): Promise<void> {
    const { catalogue } = this.#participant.broker
    if (catalogue.isJoined) {
      await this.#waitUntilApplied()
      catalogue.table.clear()
    }
    for (const section of catalogue.sections.values()) await section.forget?.()
  }

  async #join(keeper: string, holders: ReadonlyMap<string, readonly string[]>): Promise<void> {
    const { broker, link, remote } = this.#participant
    const { catalogue } = broker
    const log = new EntryLog()
    const catchUp = async (): Promise<void> => {
      do log.applyPage(await remote.read({ from: log.position, waitMs: 0 }))
      while (!log.isConsistent)
    }
    const adopt = async (kind: string, keys: readonly string[]): Promise<boolean> => {
      const draft = new SharedDraft(log)
      for (const key of keys) {
        const id = disputeKey(kind, key)
        const [edit, groups] = [new KeyConflictEdit(catalogue, draft, id, log), holders.get(id)]
        // Record a conflict instead of adopting the key, as joined groups may use defaults that the catalogue lacks.
        if (groups?.includes(catalogue.group) && !edit.isKnown) edit.dispute(groups)
        else edit.adopt(false)
      }
      const { commit } = draft
      return commit.writes.length === 0 || !(await link.commit(commit)).isConflict
    }
    remote.useKeeperGroup(keeper)
    await catchUp()
    for (const [kind, section] of catalogue.sections) {
      const keys = new Set(section.keys())
      for (const { key } of log.entriesOf(kind)) keys.add(key)
      for await (const part of this.#batchesOf([...keys])) while (!(await adopt(kind, part))) await catchUp()
    }
    await this.#participant.join(keeper)
  }

  /**
   * Returns the local keys that the catalogue lacks: all keys at the founder, elsewhere the topics created meanwhile.
   */
  async #unrecordedKeys(): Promise<string[]> {
    const ids: string[] = []
    for (const [kind, section] of this.#participant.broker.catalogue.sections)
      for (const key of [...section.keys()]) {
        if (this.#slices.isDue(STEPS_PER_CLOCK_READ)) await this.#slices.pause()
        if (this.#isUnrecorded(section, key)) ids.push(disputeKey(kind, key))
      }
    return ids
  }

  /** Whether the catalogue lacks a local key. False if it has a deletion of the key that is not applied here yet. */
  #isUnrecorded({ kind, placement }: CatalogueSection<unknown>, key: string): boolean {
    const { applied, log } = this.#participant.broker.catalogue.table
    const entry = log.entry(kind.name, key)
    if (!entry) return true
    if (!placement || entry.revision > applied) return false
    return entry.text === undefined || !placement.isHere(valueIn(kind, entry))
  }

  async #editKeys(ids: readonly string[], edit: (key: KeyConflictEdit, id: string) => void): Promise<void> {
    const { broker, link } = this.#participant
    // Bypass `Catalogue.change`, which would deadlock: changes at this broker wait until this adoption ends.
    const changes = new SharedChanges(broker, link)
    for await (const part of this.#batchesOf(ids))
      await changes.run((draft: CatalogueDraft) => {
        for (const id of part) edit(new KeyConflictEdit(broker.catalogue, draft, id), id)
      }, 'here')
  }

  async *#batchesOf(keys: readonly string[]): AsyncGenerator<string[]> {
    for (let at = 0; at < keys.length; at += KEYS_PER_COMMIT) {
      await this.#slices.pause()
      if (!this.#participant.membership.isLeader)
        throw new MqError('notLeader', 'the leader has changed during the adoption')
      yield keys.slice(at, at + KEYS_PER_COMMIT)
    }
  }

  async #waitUntilApplied(): Promise<void> {
    const { broker, membership } = this.#participant
    const { catalogue } = broker
    const { head } = catalogue.position
    if (await catalogue.until(() => catalogue.applied >= head, APPLY_MS_MAX)) return
    throw new MqError(
      'timeout',
      `${catalogue.group} has not applied the catalogue yet. ${membership.status().problem}`,
    )
  }
}
