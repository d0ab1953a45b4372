import { groupedBy } from '../../../base/lists.ts'
import { firstFew } from '../../../base/written/first-few.ts'
import {
  DELETED_DIGEST,
  LIST_VERSIONS,
  type UndecidedKey,
  type VersionPage,
} from '../../../protocol/catalogue/adoption.ts'
import { parseDisputeKey } from '../../../protocol/catalogue/disputes.ts'
import { TOPICS } from '../../../protocol/catalogue/topics.ts'
import type { CatalogueReader } from '../catalogue/catalogue-reader.ts'

const MISSING_DIGEST = 'missing'

const FIELD_LABELS: Readonly<Record<string, string>> = { secret: 'password', text: 'content', group: 'owner' }

/** The digests of all entries that one broker group has, for comparing groups before they share a catalogue. */
export interface Inventory extends Pick<VersionPage, 'placedKinds' | 'sealId'> {
  readonly group: string
  readonly digests: ReadonlyMap<string, string>
}

export type Difference = UndecidedKey & { readonly finding: string }

export async function inventoryOf(leader: CatalogueReader): Promise<Inventory> {
  const digests = new Map<string, string>()
  for (let cursor: number | undefined; ; ) {
    const page: VersionPage = await leader.call(LIST_VERSIONS, { cursor })
    for (const { digest, id } of page.versions) digests.set(id, digest)
    cursor = page.cursor
    if (cursor === undefined) return { ...page, group: leader.status.group, digests }
  }
}

/** Returns the keys whose values differ between broker groups, sorted. */
export function differencesOf(inventories: readonly Inventory[]): Difference[] {
  const placed = new Set(inventories.flatMap(({ placedKinds }) => placedKinds))
  const ids = new Set(inventories.flatMap(({ digests }) => [...digests.keys()]))
  return [...ids].sort().flatMap((id) => {
    const digestAt = ({ digests }: Inventory): string => digests.get(id) ?? MISSING_DIGEST
    const byDigest = groupedBy(inventories, digestAt)
    if (placed.has(parseDisputeKey(id)[0])) byDigest.delete(MISSING_DIGEST)
    const groups = inventories.filter((each) => hasValue(each, id)).map(({ group }) => group)
    if (byDigest.size < 2 || groups.length === 0) return []
    return { id, groups, finding: `${titleOf(id)} ${describeDifference(byDigest)}.` }
  })
}

/** Returns notes on topics that only some broker groups have, which may mean that a group missed their deletion. */
export function partialTopicNotes(inventories: readonly Inventory[]): string[] {
  const ids = new Set(inventories.flatMap(({ digests }) => [...digests.keys()]))
  const topics = [...ids].sort().flatMap((id) => {
    const [kind, name] = parseDisputeKey(id)
    const groups = inventories.filter((each) => hasValue(each, id)).map(({ group }) => group)
    const isPartial = kind === TOPICS.name && groups.length > 0 && groups.length < inventories.length
    return isPartial ? `${name} on ${firstFew(groups).join(', ')}` : []
  })
  if (topics.length === 0) return []
  return [
    `Only some groups have these topics, and keep them: ${firstFew(topics).join('; ')}. If you deleted one while a group was down, delete it again.`,
  ]
}

export function hasValue({ digests }: Inventory, id: string): boolean {
  return isDigestOfValue(digests.get(id) ?? MISSING_DIGEST)
}

/** Formats the key of a conflicting entry for display, such as `user alice`. */
export function titleOf(id: string): string {
  return parseDisputeKey(id).join(' ').trimEnd()
}

function isDigestOfValue(digest: string): boolean {
  return digest !== MISSING_DIGEST && digest !== DELETED_DIGEST
}

function describeDifference(byDigest: ReadonlyMap<string, readonly Inventory[]>): string {
  const names = (digest: string): string => (byDigest.get(digest) ?? []).map(({ group }) => group).join(', ')
  const values = [...byDigest.keys()].filter(isDigestOfValue)
  const places = values.map(names).join(' and ')
  const present =
    values.length > 1 ? `differs in ${unequalFields(values)} between ${places}` : `exists on ${places}`
  if (byDigest.has(DELETED_DIGEST)) return `${present}, but the catalogue has deleted it`
  return byDigest.has(MISSING_DIGEST) ? `${present}, but is missing on ${names(MISSING_DIGEST)}` : present
}

function unequalFields(digests: readonly string[]): string {
  const lists = digests.map((digest) => digest.split(' ').filter(Boolean))
  const unequal = lists.flat().filter((field) => !lists.every((list) => list.includes(field)))
  const names = new Set(unequal.map((field) => field.slice(0, field.indexOf('='))))
  return [...names].map((name) => FIELD_LABELS[name] ?? name).join(', ')
}
