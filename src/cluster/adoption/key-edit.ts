import { MqError } from '../../base/errors.ts'
import type { Catalogue } from '../../broker/tables/catalogue/catalogue.ts'
import type { Draft, Section } from '../../broker/tables/catalogue/section.ts'
import type { Resolution } from '../../protocol/catalogue/adoption.ts'
import { DISPUTES, disputedBy } from '../../protocol/catalogue/disputes.ts'
import { type EntryLog, valueIn } from '../../protocol/catalogue/entry-log.ts'
import { digestOf } from './versions.ts'

/** The rules for one key of which a group and the catalogue can have different versions. */
export class KeyEdit {
  readonly section: Section<unknown>
  readonly name: string
  /** Whether the catalogue has an entry or a tombstone. */
  readonly isKnown: boolean
  readonly #draft: Draft
  readonly #group: string
  readonly #id: string
  readonly #recorded: unknown
  readonly #local: unknown
  /** The groups that keep their own version. */
  readonly #disputants: readonly string[]

  /**
   * @param id see `disputeKey`
   * @param log the copy that the draft reads
   * @throws MqError notSupported
   */
  constructor({ group, sections, table }: Catalogue, draft: Draft, id: string, log: EntryLog = table.log) {
    const [kindName, key] = disputedBy(id)
    const section = sections.get(kindName)
    if (!section) throw new MqError('notSupported', `${group} has no entries of the kind ${kindName}`)
    const { kind } = section
    this.isKnown = draft.revisionOf(kind, key) > 0
    this.#draft = draft
    this.#group = group
    this.section = section
    this.name = key
    this.#id = id
    this.#recorded = valueIn(kind, log.entry(kind.name, key))
    this.#disputants = draft.get(DISPUTES, this.#id)?.groups ?? []
    const hasRival = this.isKnown || this.#disputants.length > 0
    this.#local = ((hasRival && section.withDefaults) || section).local(key)
  }

  /**
   * Imports the group's version, or lets the group keep it.
   * @param isFirst whether no group was adopted before, so that none has shown the key to be absent
   */
  adopt(isFirst: boolean): void {
    if (this.#disputants.includes(this.#group)) return
    if (!this.#agrees(isFirst)) this.dispute([this.#group])
    else if (this.#local !== undefined) this.#record(this.#merged(false), this.#disputants)
  }

  dispute(groups: readonly string[]): void {
    this.#draft.set(DISPUTES, this.#id, { groups: [...new Set([...this.#disputants, ...groups])].sort() })
  }

  /** @throws MqError refused */
  resolve(resolution: Resolution): void {
    if (this.#disputants.length === 0) return
    if (resolution === 'delete') this.#delete()
    else if (resolution === 'prevail') this.#prevail()
    else {
      const obstacle = this.section.obstacle?.(this.name)
      if (obstacle !== undefined) throw new MqError('refused', obstacle)
      if (resolution === 'yield' && this.#recorded !== undefined)
        this.#record(this.#merged(false), this.#others)
    }
  }

  get #others(): string[] {
    return this.#disputants.filter((group) => group !== this.#group)
  }

  #agrees(isFirst: boolean): boolean {
    const [section, local, recorded] = [this.section, this.#local, this.#recorded]
    const { placement } = section
    if (local === undefined) return recorded === undefined || placement?.isHere(recorded) === false
    if (recorded !== undefined) return digestOf(section, local) === digestOf(section, recorded)
    return !this.isKnown && this.#disputants.length === 0 && (isFirst || placement !== undefined)
  }

  #prevail(): void {
    const { placement } = this.section
    const value = this.#merged(this.#disputants.includes(this.#group))
    // the others must add their queues themselves
    if (value !== undefined) this.#record(value, placement ? this.#others : [])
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

  #merged(prevails: boolean): unknown {
    const [local, recorded] = [this.#local, this.#recorded]
    const { placement } = this.section
    if (placement) return local === undefined ? recorded : placement.merge(recorded, local, prevails)
    return prevails || !this.isKnown ? local : recorded
  }

  #record(value: unknown, groups: readonly string[]): void {
    // a draft refuses to set a key while it is disputed
    if (this.#disputants.length > 0) this.#draft.delete(DISPUTES, this.#id)
    this.#draft.set(this.section.kind, this.name, value)
    if (groups.length > 0) this.#draft.set(DISPUTES, this.#id, { groups })
  }
}
