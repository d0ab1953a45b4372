import { MqError } from '../../base/errors.ts'
import type { Catalogue } from '../../broker/tables/catalogue/catalogue.ts'
import type { CatalogueDraft, CatalogueSection } from '../../broker/tables/catalogue/section.ts'
import type { Resolution } from '../../protocol/catalogue/adoption.ts'
import { DISPUTES, parseDisputeKey } from '../../protocol/catalogue/disputes.ts'
import { type EntryLog, valueIn } from '../../protocol/catalogue/entry-log.ts'
import { digestOf } from './versions.ts'

/** Adopts or resolves one key whose value may differ between a broker group and the catalogue. */
export class KeyConflictEdit {
  readonly section: CatalogueSection<unknown>
  readonly name: string
  /** Whether the catalogue has an entry or a tombstone for the key. */
  readonly isKnown: boolean
  readonly #draft: CatalogueDraft
  readonly #group: string
  readonly #id: string
  readonly #catalogueValue: unknown
  readonly #localValue: unknown
  /** The broker groups that keep their own value for this key. */
  readonly #conflictingGroups: readonly string[]

  /**
   * @param id the kind and key, from `disputeKey`
   * @param log the catalogue copy that the draft reads
   * @throws MqError notSupported
   */
  constructor(
    { group, sections, table }: Catalogue,
    draft: CatalogueDraft,
    id: string,
    log: EntryLog = table.log,
  ) {
    const [kindName, key] = parseDisputeKey(id)
    const section = sections.get(kindName)
    if (!section) throw new MqError('notSupported', `${group} has no entries of the kind ${kindName}`)
    const { kind } = section
    this.isKnown = draft.revisionOf(kind, key) > 0
    this.#draft = draft
    this.#group = group
    this.section = section
    this.name = key
    this.#id = id
    this.#catalogueValue = valueIn(kind, log.entry(kind.name, key))
    this.#conflictingGroups = draft.get(DISPUTES, this.#id)?.groups ?? []
    const hasRival = this.isKnown || this.#conflictingGroups.length > 0
    this.#localValue = ((hasRival && section.withDefaults) || section).local(key)
  }

  /**
   * Imports the group's value into the catalogue, or records a conflict so that the group keeps it.
   * @param isFirst whether this is the first group to join, so that no other group is known to lack the key
   */
  adopt(isFirst: boolean): void {
    if (this.#conflictingGroups.includes(this.#group)) return
    if (!this.#agreesWithCatalogue(isFirst)) this.dispute([this.#group])
    else if (this.#localValue !== undefined) this.#record(this.#mergedValue(false), this.#conflictingGroups)
  }

  dispute(groups: readonly string[]): void {
    this.#draft.set(DISPUTES, this.#id, {
      groups: [...new Set([...this.#conflictingGroups, ...groups])].sort(),
    })
  }

  /** Resolves the key's conflict as an operator has chosen. @throws MqError refused */
  resolve(resolution: Resolution): void {
    if (this.#conflictingGroups.length === 0) return
    if (resolution === 'delete') this.#delete()
    else if (resolution === 'prevail') this.#keepLocalValue()
    else {
      const obstacle = this.section.obstacle?.(this.name)
      if (obstacle !== undefined) throw new MqError('refused', obstacle)
      if (resolution === 'yield' && this.#catalogueValue !== undefined)
        this.#record(this.#mergedValue(false), this.#otherConflictingGroups)
    }
  }

  get #otherConflictingGroups(): string[] {
    return this.#conflictingGroups.filter((group) => group !== this.#group)
  }

  #agreesWithCatalogue(isFirst: boolean): boolean {
    const [section, local, recorded] = [this.section, this.#localValue, this.#catalogueValue]
    const { placement } = section
    if (local === undefined) return recorded === undefined || placement?.isHere(recorded) === false
    if (recorded !== undefined) return digestOf(section, local) === digestOf(section, recorded)
    return !this.isKnown && this.#conflictingGroups.length === 0 && (isFirst || placement !== undefined)
  }

  #keepLocalValue(): void {
    const { placement } = this.section
    const value = this.#mergedValue(this.#conflictingGroups.includes(this.#group))
    // For data with a part per group, such as topics, the other groups stay in conflict until they add their queues.
    if (value !== undefined) this.#record(value, placement ? this.#otherConflictingGroups : [])
    else if (!placement) this.#delete()
  }

  #delete(): void {
    const { kind, placement } = this.section
    if (placement)
      throw new MqError(
        'refused',
        `${kind.name} ${this.name} can have messages or offsets. Delete it with its own command, such as ternmq topic delete`,
      )
    this.#draft.delete(kind, this.name)
  }

  #mergedValue(prevails: boolean): unknown {
    const [local, recorded] = [this.#localValue, this.#catalogueValue]
    const { placement } = this.section
    if (placement) return local === undefined ? recorded : placement.merge(recorded, local, prevails)
    return prevails || !this.isKnown ? local : recorded
  }

  #record(value: unknown, groups: readonly string[]): void {
    // Delete the conflict first, because a draft refuses to set a key that is in conflict.
    if (this.#conflictingGroups.length > 0) this.#draft.delete(DISPUTES, this.#id)
    this.#draft.set(this.section.kind, this.name, value)
    if (groups.length > 0) this.#draft.set(DISPUTES, this.#id, { groups })
  }
}
