import { createHash } from 'node:crypto'
import { MqError } from '../../base/errors.ts'
import type { Catalogue } from '../../broker/tables/catalogue/catalogue.ts'
import type { CatalogueSection } from '../../broker/tables/catalogue/section.ts'
import { USERS, type UserEntry } from '../../protocol/catalogue/access-kinds.ts'
import { DELETED_DIGEST, type KeyVersion, type VersionPage } from '../../protocol/catalogue/adoption.ts'
import { DISPUTES, disputeKey, parseDisputeKey } from '../../protocol/catalogue/disputes.ts'

const PAGE_KEYS = 500

/** Maximum number of open paged key listings. A limit is needed as interrupted commands never close theirs. */
const LISTINGS_MAX = 8

/** Returns a digest that is equal for two values that adoption treats as the same. */
export function digestOf(section: CatalogueSection<unknown>, value: unknown): string {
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

/** Lists a group's keys with value digests, so that a command can compare groups without seeing passwords. */
export class VersionList {
  readonly #catalogue: Catalogue
  /** The open listings, by cursor. */
  readonly #listings = new Map<number, Iterator<string>>()
  #lastCursor = 0

  constructor(catalogue: Catalogue) {
    this.#catalogue = catalogue
  }

  /** Returns the next page of keys with their value digests. @throws MqError notFound for an unknown cursor */
  page(cursor: number | undefined): VersionPage {
    const ids = cursor === undefined ? this.#allIds() : this.#listings.get(cursor)
    if (!ids) throw new MqError('notFound', 'the comparison was interrupted. Repeat the command')
    this.#listings.delete(cursor ?? [...this.#listings.keys()].at(-LISTINGS_MAX) ?? 0)
    const page: string[] = []
    for (let next = ids.next(); !next.done; next = ids.next()) if (page.push(next.value) === PAGE_KEYS) break
    const isFull = page.length === PAGE_KEYS
    if (isFull) this.#listings.set(++this.#lastCursor, ids)
    return {
      versions: page.flatMap((id) => this.#versionOf(id) ?? []),
      cursor: isFull ? this.#lastCursor : undefined,
      placedKinds: [...this.#catalogue.sections].flatMap(([kind, { placement }]) => (placement ? kind : [])),
      sealId: this.#encryptionKeyId,
    }
  }

  get #encryptionKeyId(): string | undefined {
    const users = this.#catalogue.sections.get(USERS.name) as CatalogueSection<UserEntry> | undefined
    const [name = ''] = users?.keys() ?? []
    return users?.local(name)?.secret.split(':')[0]
  }

  *#allIds(): Iterator<string> {
    const { isKeeper, sections, table } = this.#catalogue
    for (const [kind, section] of sections) {
      for (const key of (section.withDefaults ?? section).keys()) yield disputeKey(kind, key)
      if (!isKeeper) continue
      for (const { key, text } of table.log.entriesOf(kind))
        if (text === undefined) yield disputeKey(kind, key)
    }
  }

  #versionOf(id: string): KeyVersion | undefined {
    const [kind, key] = parseDisputeKey(id)
    const section = this.#catalogue.sections.get(kind)
    const entry = this.#catalogue.table.log.entry(kind, key)
    const isDeleted = entry !== undefined && entry.text === undefined
    // Ignore the default value of a deleted key, because clients may create it again.
    const countsDefault = !isDeleted || this.#catalogue.get(DISPUTES, id) !== undefined
    const local = ((countsDefault && section?.withDefaults) || section)?.local(key)
    if (section && local !== undefined) return { id, digest: digestOf(section, local) }
    return isDeleted ? { id, digest: DELETED_DIGEST } : undefined
  }
}
