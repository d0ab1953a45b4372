import { ClientError } from '../../../client/client-error.ts'
import { ADOPT_GROUP, CHECK_TRUST, KEYS_PER_COMMIT } from '../../../protocol/catalogue/adoption.ts'
import { GROUPS } from '../../../protocol/catalogue/groups.ts'
import { type Cluster, isForbidden } from '../../cluster/cluster.ts'
import { mapConcurrently } from '../../cluster/many-requests.ts'
import { statusAt } from '../../cluster/refused-brokers.ts'
import type { VerbContext } from '../../verb.ts'
import type { CatalogueReader } from '../catalogue/catalogue-reader.ts'
import { type ClusterGroups, joinedLeaders } from './cluster-groups.ts'
import {
  type Difference,
  differencesOf,
  type Inventory,
  inventoryOf,
  partialTopicNotes,
} from './differences.ts'

/** The action that brings one broker group into a catalogue. `rejoins` means that it leaves another catalogue. */
export interface AdoptionStep {
  readonly leader: CatalogueReader
  readonly action: 'founds' | 'joins' | 'rejoins' | 'keeper' | 'joined'
}

/** How `cluster upgrade` brings the groups of one cluster into one catalogue. */
export interface AdoptionPlan {
  readonly keeper: string
  /** The reader for the existing catalogue. Undefined if a new catalogue will be created. */
  readonly reader: CatalogueReader | undefined
  /** All broker groups that respond, including those that stay outside the catalogue. */
  readonly groups: readonly string[]
  /** One step per broker group, the keeper first. Joined groups are included, to finish an interrupted upgrade. */
  readonly steps: readonly AdoptionStep[]
  readonly differences: readonly Difference[]
  readonly obstacles: readonly string[]
  readonly notes: readonly string[]
}

interface AdoptionOptions {
  /** The broker groups that the plan may change. */
  readonly groups: ReadonlySet<string>
  readonly keeper: string | undefined
}

/**
 * @returns undefined if the cluster stays without a catalogue
 * @throws ClientError
 */
export async function planAdoption(
  cluster: Cluster,
  census: ClusterGroups,
  wish: AdoptionOptions,
): Promise<AdoptionPlan | undefined> {
  const joined = joinedLeaders(census, wish.keeper)
  const chosen = [...census.leaders.values()].filter(({ status }) => wish.groups.has(status.group))
  const reader = joined.find(({ isKeeper }) => isKeeper) ?? joined[0]
  const keeper = reader?.status.keeper ?? wish.keeper ?? (await bestKeeper(cluster, chosen))
  if (keeper === undefined) return undefined
  const steps = chosen
    .map((leader) => ({ leader, action: actionOf(leader, keeper, joined) }))
    .sort((one, other) => rankOf(one) - rankOf(other))
  const newcomers = steps.filter(isNew).map(({ leader }) => leader)
  const { failures, inventories } = await inventoriesOf([...joined, ...newcomers], keeper)
  const isKeeperReady = joined.some(({ isKeeper }) => isKeeper) || steps[0]?.action === 'founds'
  const obstacles = [
    keeper !== (wish.keeper ?? keeper) &&
      `${keeper} is the keeper already. See: ternmq cluster move-catalogue --help`,
    ...(newcomers.length === 0
      ? []
      : [
          !isKeeperReady &&
            `The keeper ${keeper} must be running, and be among the chosen groups if it is new.`,
          ...newcomers.map((leader) => failures.get(leader)),
          new Set(inventories.flatMap(({ sealId }) => sealId ?? [])).size > 1 &&
            'The groups cannot share passwords. Give all servers the same innerClientAuthenticationCredentials.',
        ]),
  ]
  return {
    keeper,
    reader,
    groups: [...census.leaders.keys(), ...census.foreign],
    steps: steps.filter((step) => isNew(step) || (isKeeperReady && !failures.has(step.leader))),
    differences: differencesOf(inventories),
    obstacles: obstacles.flatMap((text) => text || []),
    notes: [
      ...joined.flatMap((leader) => failures.get(leader) ?? []),
      ...(await absentGroupNotes(census, joined[0])),
      ...(newcomers.length > 0 ? partialTopicNotes(inventories) : []),
    ],
  }
}

export function isNew({ action }: AdoptionStep): boolean {
  return action !== 'keeper' && action !== 'joined'
}

/** Makes a broker group join the catalogue, and resolves when the group has applied it. @throws ClientError */
export async function adoptGroup(
  { clock, signal }: VerbContext,
  plan: AdoptionPlan,
  { action, leader }: AdoptionStep,
): Promise<void> {
  const call = { run: Math.floor(clock.nowMs()), keeper: plan.keeper, leaves: action === 'rejoins' }
  const differences = leader === plan.steps[0]?.leader ? plan.differences : []
  for (let at = 0; ; at += KEYS_PER_COMMIT) {
    signal.throwIfAborted()
    const undecided = differences.slice(at, at + KEYS_PER_COMMIT).map(({ groups, id }) => ({ groups, id }))
    const { isDone } = await leader.call(ADOPT_GROUP, { ...call, undecided }).catch((error) => {
      // Ignore a denial by a group that has already joined. Without authentication, brokers accept this call only from
      // localhost.
      if (isNew({ action, leader }) || !isForbidden(error)) throw error
      return { isDone: true }
    })
    if (isDone) return
  }
}

/** Chooses the broker group to keep the catalogue, preferring the largest Raft group. None for a single group. */
async function bestKeeper(
  cluster: Cluster,
  leaders: readonly CatalogueReader[],
): Promise<string | undefined> {
  if (leaders.length < 2) return undefined
  const sizes = await mapConcurrently(leaders, async ({ address, status }) => ({
    group: status.group,
    size: (await statusAt(cluster, address))?.raft?.members.length ?? 0,
  }))
  return sizes.sort((one, other) => other.size - one.size)[0]?.group
}

function actionOf(
  leader: CatalogueReader,
  keeper: string,
  joined: readonly CatalogueReader[],
): AdoptionStep['action'] {
  const { group, isJoined } = leader.status
  if (joined.includes(leader)) return group === keeper ? 'keeper' : 'joined'
  if (isJoined) return 'rejoins'
  return group === keeper && joined.length === 0 ? 'founds' : 'joins'
}

/** Sort key for the steps: this catalogue's keeper goes first, and the keeper of another catalogue last. */
function rankOf({ action, leader }: AdoptionStep): number {
  return action === 'founds' || action === 'keeper' ? -1 : Number(leader.isKeeper)
}

async function inventoriesOf(
  leaders: readonly CatalogueReader[],
  keeper: string,
): Promise<{ inventories: Inventory[]; failures: Map<CatalogueReader, string> }> {
  const failures = new Map<CatalogueReader, string>()
  const found = await mapConcurrently(leaders, async (leader) => {
    try {
      await leader.call(CHECK_TRUST, { group: keeper })
      return [await inventoryOf(leader)]
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
      failures.set(
        leader,
        `${leader.status.group} cannot be compared with the keeper ${keeper}: ${error.message}`,
      )
      return []
    }
  })
  return { inventories: found.flat(), failures }
}

async function absentGroupNotes(
  { failures, foreign, leaders }: ClusterGroups,
  reader: CatalogueReader | undefined,
): Promise<string[]> {
  const recorded = reader ? (await reader.all(GROUPS)).keys() : []
  const down = [...recorded].filter((group) => !leaders.has(group) && !failures.has(group))
  return [
    !reader && 'A group that is down is not registered, and is not compared. --expect checks for that.',
    down.length > 0 && `Not compared, because no leader responds: ${down.join(', ')}.`,
    ...[...failures].map(([group, failure]) => `${group} is not compared: ${failure}`),
    foreign.length > 0 && `Outside the catalogue: ${foreign.join(', ')}. Commands copy their changes there.`,
  ].flatMap((text) => text || [])
}
