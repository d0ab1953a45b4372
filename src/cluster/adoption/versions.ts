import { createHash } from 'node:crypto'
import { firstIndex } from '../../base/first-index.ts'
import type { Catalogue } from '../../broker/catalogue/catalogue.ts'
import type { Section } from '../../broker/catalogue/section.ts'
import { USERS, type UserEntry } from '../../protocol/catalogue/access-kinds.ts'
import { DELETED, type Version, type VersionPage } from '../../protocol/catalogue/adoption.ts'
import { disputedBy, disputeKey } from '../../protocol/catalogue/disputes.ts'

const PAGE_KEYS = 500

/** Equal for two values that adoption treats as the same. See `Version.digest`. */
export function digestOf(section: Section<unknown>, value: unknown): string {
  return Object.entries(section.compared?.(value) ?? (value as object))
    .filter(([, field]) => field !== undefined)
    .map(([name, field]) => `${name}=${hashOf(field)}`)
    .sort()
    .join(' ')
}

function hashOf(field: unknown): string {
  const text = JSON.stringify(field, (_, each: unknown) =>
    each && typeof each === 'object' && !Array.isArray(each)
      ? Object.fromEntries(Object.entries(each).sort(([one], [other]) => (one < other ? -1 : 1)))
      : each,
  )
  return createHash('sha256').update(text).digest().toString('base64url', 0, 12)
}

/** Lists what a group has, so that a command can compare groups without seeing their passwords. */
export class VersionList {
  readonly #catalogue: Catalogue
  /** Sorted. Kept from the first page to the last. */
  #ids: string[] | undefined

  constructor(catalogue: Catalogue) {
    this.#catalogue = catalogue
  }

  page(after: string): VersionPage {
    const ids = (after !== '' && this.#ids) || [...new Set(this.#allIds())].sort()
    const from = firstIndex(0, ids.length, (index) => (ids[index] as string) > after)
    const page = ids.slice(from, from + PAGE_KEYS)
    this.#ids = from + PAGE_KEYS < ids.length ? ids : undefined
    return {
      versions: page.flatMap((id) => this.#versionOf(id) ?? []),
      last: this.#ids && page.at(-1),
      placedKinds: [...this.#catalogue.sections].flatMap(([kind, { placement }]) => (placement ? kind : [])),
      sealId: this.#sealId,
    }
  }

  get #sealId(): string | undefined {
    const users = this.#catalogue.sections.get(USERS.name) as Section<UserEntry> | undefined
    const [name = ''] = users?.keys() ?? []
    return users?.local(name)?.secret.split(':')[0]
  }

  *#allIds(): Iterable<string> {
    const { isKeeper, sections, table } = this.#catalogue
    for (const [kind, section] of sections) {
      for (const key of section.keys()) yield disputeKey(kind, key)
      if (!isKeeper) continue
      for (const { key, text } of table.log.entriesOf(kind))
        if (text === undefined) yield disputeKey(kind, key)
    }
  }

  #versionOf(id: string): Version | undefined {
    const [kind, key] = disputedBy(id)
    const section = this.#catalogue.sections.get(kind)
    const local = section?.local(key)
    if (section && local !== undefined) return { id, digest: digestOf(section, local) }
    const entry = this.#catalogue.table.log.entry(kind, key)
    return entry && entry.text === undefined ? { id, digest: DELETED } : undefined
  }
}
