import { firstFew } from '../../base/written/first-few.ts'
import { ClientError } from '../../client/client-error.ts'
import { KEYS_PER_COMMIT, RESOLVE_DISPUTES, type Resolution } from '../../protocol/catalogue/adoption.ts'
import { DISPUTES, parseDisputeKey } from '../../protocol/catalogue/disputes.ts'
import { flag, type InputOf, text } from '../option.ts'
import { countText } from '../output/rows.ts'
import { fetchClusterGroups, joinedLeaders, requireJoined } from '../topology/adoption/cluster-groups.ts'
import { hasValue, inventoryOf, titleOf } from '../topology/adoption/differences.ts'
import type { CatalogueReader } from '../topology/catalogue/catalogue-reader.ts'
import { done, JsonOnly, type Output, table, type Verb, verb } from '../verb.ts'
import { brokerOptions } from './selection.ts'

const options = {
  kind: text('kind', 'such as user or topic'),
  name: text('name', 'its name, as listed'),
  all: flag('resolve all differences, or all of the kind'),
  from: text('broker', 'take the version of this broker group. A user that it lacks is deleted everywhere'),
  delete: flag('delete users, devices or quotas everywhere'),
  cluster: brokerOptions.cluster,
}

type Input = InputOf<typeof options>

const resolveVerb = verb('cluster', 'resolve', {
  about: 'list what differs between broker groups since cluster upgrade, or choose one version for all',
  options,
  positional: ['kind', 'name'],
  empty: 'No differences are recorded.',
  destroys: (input) => (isChange(input) ? 'resolve' : undefined),
  effect: effectOf,
  async question({ cluster }, input) {
    const source = requireJoined(await fetchClusterGroups(cluster, input.cluster), input.from)
    const deletions = await deletionsOf(source, [...(await disputesAt(source, input)).keys()], input)
    return `${effectOf(input)} To be deleted: ${deletions.map(titleOf).join(', ') || 'none'}.`
  },
  async run(context, input) {
    if (input.from !== undefined && input.delete)
      throw new ClientError('invalidParameter', 'Give either --from or --delete.')
    const census = await fetchClusterGroups(context.cluster, input.cluster)
    const source = requireJoined(census, input.from)
    if (!isChange(input)) return conflictTable(await disputesAt(source, { ...input, all: true }))
    const ids = [...(await disputesAt(source, input)).keys()]
    if (ids.length === 0 && !input.all)
      throw new ClientError(
        'notFound',
        'Give the kind and the name of a difference that ternmq cluster resolve lists, or --all.',
      )
    const others = joinedLeaders(census, input.from).filter(
      (leader) => leader !== source && leader.status.isCleared,
    )
    const deletions = await deletionsOf(source, ids, input)
    if (input.delete) await sendResolution([source], ids, 'delete')
    else {
      await sendResolution(others, ids, 'check').catch((error) => {
        throw error instanceof ClientError
          ? new ClientError(error.code, `Nothing was changed: ${error.message}`, { cause: error })
          : error
      })
      await sendResolution([source], ids, 'prevail')
      await sendResolution(others, [...(await disputesAt(source, input)).keys()], 'yield')
    }
    const open = await disputesAt(source, input)
    const deleted = deletions.filter((id) => !open.has(id)).map(titleOf)
    const losses = deleted.length > 0 ? ` Deleted everywhere: ${deleted.join(', ')}.` : ''
    const left = [...open].map(([id, groups]) => `${titleOf(id)} on ${groups}`)
    const resolved = ids.length - left.length
    const advice = `These groups must run, and ${input.from} must have a version.`
    return {
      ...done(`Resolved ${countText(resolved, 'difference')}.${losses}`, {
        resolved,
        deleted: new JsonOnly(deleted),
      }),
      failure: left.length > 0 ? `Not resolved: ${firstFew(left).join('; ')}. ${advice}` : undefined,
    }
  },
})

export const resolveVerbs: readonly Verb[] = [resolveVerb]

function isChange(input: Input): boolean {
  return input.from !== undefined || input.delete
}

function effectOf({ from }: Input): string {
  if (from === undefined) return 'This deletes the chosen users, devices and quotas everywhere.'
  return `The other versions are lost. Topics keep their queues, but a shorter retention deletes messages. Chosen users, devices and quotas that ${from} lacks are deleted everywhere.`
}

/** Returns the sorted ids of the catalogue conflicts that would be resolved by deleting the entry. */
async function deletionsOf(source: CatalogueReader, ids: readonly string[], input: Input): Promise<string[]> {
  const inventory = await inventoryOf(source)
  return ids
    .filter((id) => !inventory.placedKinds.includes(parseDisputeKey(id)[0]))
    .filter((id) => input.delete || !hasValue(inventory, id))
    .sort()
}

/** Returns the selected catalogue conflicts, as a map from id to the broker groups that disagree. */
async function disputesAt(reader: CatalogueReader, { all, kind, name }: Input): Promise<Map<string, string>> {
  const isChosen = (id: string): boolean =>
    [kind, name].every((word, at) => (all && word === undefined) || parseDisputeKey(id)[at] === (word ?? ''))
  const disputes = [...(await reader.all(DISPUTES))].filter(([id]) => isChosen(id))
  return new Map(disputes.map(([id, { groups }]) => [id, groups.join(', ')]))
}

function conflictTable(disputes: ReadonlyMap<string, string>): Output {
  const rows = [...disputes.keys()].sort().map((id) => {
    const [kind, name] = parseDisputeKey(id)
    return { kind, name, brokers: disputes.get(id) }
  })
  const note =
    'These broker groups keep their own version. ternmq cluster upgrade --dry-run shows what differs.'
  return table(rows, undefined, rows.length > 0 ? note : undefined)
}

/** Sends a conflict resolution to the group leaders one at a time, as they all edit the same catalogue entries. */
async function sendResolution(
  leaders: readonly CatalogueReader[],
  ids: readonly string[],
  resolution: Resolution,
): Promise<void> {
  for (const leader of leaders)
    for (let at = 0; at < ids.length; at += KEYS_PER_COMMIT)
      await leader.call(RESOLVE_DISPUTES, { ids: ids.slice(at, at + KEYS_PER_COMMIT), resolution })
}
