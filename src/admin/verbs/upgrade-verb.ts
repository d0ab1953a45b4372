import { messageOf } from '../../base/errors.ts'
import { ClientError } from '../../client/client-error.ts'
import type { RetentionChange } from '../../protocol/body/topic-retention.ts'
import type { BrokerAddress } from '../cluster/cluster.ts'
import { expectOption, missingBrokers } from '../cluster/expected-brokers.ts'
import { unregisteredMembers } from '../cluster/refused-brokers.ts'
import { flag, type InputOf, text } from '../option.ts'
import { retentionText } from '../output/retention-text.ts'
import { countText } from '../output/rows.ts'
import {
  type AdoptionPlan,
  type AdoptionStep,
  adoptGroup,
  isNew,
  planAdoption,
} from '../topology/adoption/adoption-plan.ts'
import { fetchClusterGroups } from '../topology/adoption/cluster-groups.ts'
import { type LevelPlan, planLevel, raiseLevel } from '../topology/adoption/level-plan.ts'
import { planUpgrades, type UpgradePlan, upgradeGroup } from '../topology/replication/group-upgrade.ts'
import { JsonOnly, type Output, type Row, table, type Verb, type VerbContext, verb } from '../verb.ts'
import { resolveVerbs } from './resolve-verb.ts'
import { brokerOptions } from './selection.ts'

const IRREVERSIBLE_WARNING =
  'This ends the way back: an upgraded group refuses replicas that run an older TernMQ or RocketMQ, and may write data that they cannot read.'

const PROMPT_LINES_MAX = 6

const options = {
  ...brokerOptions,
  dryRun: flag('only check the replicas, and show what differs and what would change'),
  ignoreAbsent: flag('treat former slaves and masters that are not connected as removed'),
  keeper: text(
    'broker',
    'the group that keeps a new catalogue (default: the largest Raft group, or the first group; none for a lone group)',
  ),
  levelsOnly: flag('neither found nor join a catalogue'),
  expect: expectOption('change nothing'),
}

type Input = InputOf<typeof options>

interface UpgradePlans {
  readonly levels: readonly UpgradePlan[]
  /** The plans for creating or joining a catalogue, at most one per cluster. */
  readonly catalogues: readonly AdoptionPlan[]
  readonly catalogueLevels: readonly LevelPlan[]
  readonly obstacles: readonly string[]
}

const upgrade = verb('cluster', 'upgrade', {
  about:
    'raise the feature level of brokers after all their replicas run the new version, and join them in one catalogue; this ends the way back',
  options,
  destroys: ({ dryRun }) => (dryRun ? undefined : 'upgrade'),
  isLossless: true,
  effect: () => IRREVERSIBLE_WARNING,
  async question(context, input) {
    const { catalogueLevels, catalogues, levels } = await plansOf(context, input)
    const first = (lines: string[], more: string): string[] =>
      lines.length > PROMPT_LINES_MAX
        ? [...lines.slice(0, PROMPT_LINES_MAX), `${more}: --dry-run lists all.`]
        : lines
    return [
      ...fullDiskLines(levels),
      ...first(retentionChangeLines(levels), 'More topics change'),
      ...first(queueChangeLines(levels), 'More queues change'),
      ...first(catalogues.flatMap(catalogueLines), 'More differs'),
      ...catalogueLevels.flatMap(({ notes }) => notes),
      IRREVERSIBLE_WARNING,
    ].join(' ')
  },
  async run(context, input) {
    const plans = await plansOf(context, input)
    const { catalogueLevels, catalogues, levels, obstacles } = plans
    const rows = new Map(levels.map((plan) => [plan.brokerName, rowOf(plan, catalogues)]))
    const result = (note: readonly string[], failure?: string): Output => ({
      ...table([...rows.values()], undefined, note),
      failure,
    })
    if (obstacles.length > 0)
      return result(obstacles, 'Nothing was changed, because not all groups are ready.')
    const changes = [
      ...fullDiskLines(levels),
      ...retentionChangeLines(levels),
      ...queueChangeLines(levels),
      ...catalogues.flatMap(catalogueLines),
      ...catalogueLevels.flatMap(({ notes }) => notes),
    ]
    const hasWork =
      [...rows.values()].some(({ state }) => state === 'ready') || catalogueLevels.some(({ raise }) => raise)
    const failure = input.dryRun ? undefined : await executeUpgrade(context, plans, rows)
    if (failure !== undefined) return result(['It is safe to repeat the command.'], failure)
    if (!hasWork) return result([...changes, 'There is nothing to upgrade.'])
    return result([
      ...changes,
      ...(input.dryRun ? ['To upgrade, repeat the command without --dry-run.'] : []),
      IRREVERSIBLE_WARNING,
    ])
  },
})

export const upgradeVerbs: readonly Verb[] = [upgrade, ...resolveVerbs]

async function plansOf(context: VerbContext, input: Input): Promise<UpgradePlans> {
  const { cluster } = context
  const registered = await cluster.selectedBrokers(input)
  const brokers = [...registered, ...(await unregisteredMembers(cluster, registered))]
  const catalogues = input.levelsOnly ? [] : await cataloguePlans(context, registered, input.keeper)
  if (input.keeper !== undefined && catalogues.length === 0)
    throw new ClientError(
      'invalidParameter',
      '--keeper must name a registered group, and excludes --levels-only and an address in --broker.',
    )
  const withCatalogue = new Set(catalogues.flatMap(({ groups }) => groups))
  const levels = await planUpgrades(context, brokers, { ignoresAbsent: input.ignoreAbsent, withCatalogue })
  const catalogueLevels = await Promise.all(catalogues.map((plan) => planLevel(cluster, plan, levels)))
  const ofCatalogues = [...catalogues, ...catalogueLevels].flatMap(({ obstacles }) => obstacles)
  const obstacles = [
    ...missingBrokers(registered, input.expect ?? ''),
    ...levels.flatMap((plan) => plan.obstacles.map((obstacle) => `${plan.brokerName}: ${obstacle}`)),
    ...ofCatalogues,
    ...(ofCatalogues.length > 0 ? ['To upgrade without the catalogue, add --levels-only.'] : []),
  ]
  return { levels, catalogues, catalogueLevels, obstacles }
}

async function cataloguePlans(
  { cluster }: VerbContext,
  chosen: readonly BrokerAddress[],
  keeper: string | undefined,
): Promise<AdoptionPlan[]> {
  const groups = new Set(chosen.map(({ brokerName }) => brokerName))
  const plans: AdoptionPlan[] = []
  // Skip brokers selected by address, whose cluster name is empty.
  for (const name of new Set(chosen.flatMap((each) => each.cluster || []))) {
    const census = await fetchClusterGroups(cluster, name)
    if (keeper !== undefined && !census.leaders.has(keeper)) continue
    const plan = await planAdoption(cluster, census, { groups, keeper })
    if (plan) plans.push(plan)
  }
  return plans
}

/**
 * Raises the feature levels, of the broker groups first and the catalogues last, and updates each group's row.
 * @returns the first failure
 */
async function executeUpgrade(
  context: VerbContext,
  { catalogueLevels, catalogues, levels }: UpgradePlans,
  rows: Map<string, Row>,
): Promise<string | undefined> {
  const tasks = [
    ...levels
      .filter(({ state }) => state === 'ready')
      .map((plan) => ({
        group: plan.brokerName,
        run: () => upgradeGroup(context, plan),
        cells: { state: 'upgraded' },
      })),
    ...catalogues.flatMap((plan) =>
      plan.steps.map((step) => {
        const { group } = step.leader.status
        const cells = isNew(step) && {
          state: 'upgraded',
          catalogue: group === plan.keeper ? 'keeper' : 'joined',
        }
        return { group, run: () => adoptGroup(context, plan, step), cells }
      }),
    ),
    ...catalogueLevels.flatMap((plan) =>
      plan.raise
        ? { group: plan.raise.leader.status.group, run: () => raiseLevel(plan), cells: { state: 'upgraded' } }
        : [],
    ),
  ]
  for (const [index, { cells, group, run }] of tasks.entries()) {
    if (catalogues.length > 0) context.progress(index, tasks.length, group)
    try {
      await run()
    } catch (error) {
      rows.set(group, { ...rows.get(group), state: 'unfinished' })
      return messageOf(error)
    }
    rows.set(group, { ...rows.get(group), ...cells })
  }
  return undefined
}

function catalogueLines({ differences, keeper, notes }: AdoptionPlan): string[] {
  const heading = 'These differences stay until you choose a version with ternmq cluster resolve:'
  const findings = differences.map(({ finding }) => finding)
  return [
    `The keeper of the catalogue is ${keeper}.`,
    ...notes,
    ...(findings.length > 0 ? [heading, ...findings] : []),
  ]
}

function fullDiskLines(plans: readonly UpgradePlan[]): string[] {
  const changing = plans.filter(({ fullDisk }) => fullDisk)
  if (changing.length === 0) return []
  return [
    `With the upgrade, a full disk of ${changing.map(({ brokerName }) => brokerName).join(', ')} refuses sends instead of deleting the oldest messages. cleanFileForciblyEnable=true keeps deleting them.`,
    ...changing
      .filter(({ fullDisk }) => fullDisk?.hasDeletedEarly)
      .map(
        ({ brokerName }) =>
          `Warning: ${brokerName} seems to delete messages for space, because its oldest ones are younger than fileReservedTime. Add space or lower that time first, or it will refuse sends.`,
      ),
  ]
}

function queueChangeLines(plans: readonly UpgradePlan[]): string[] {
  const lines = plans.flatMap(({ queueChanges = [] }) => queueChanges)
  const denied = plans.flatMap(({ pendingDenies }) =>
    pendingDenies ? `With the upgrade, a Deny begins to withhold messages from: ${pendingDenies}.` : [],
  )
  return lines.length === 0
    ? denied
    : ['With the upgrade, the rules of these queues change:', ...lines, ...denied]
}

/** Describes the topic retention settings that take effect with the upgrade, the largest message losses first. */
function retentionChangeLines(plans: readonly UpgradePlan[]): string[] {
  const rankOf = ({ deletedCount }: RetentionChange): number => deletedCount ?? Number.MAX_SAFE_INTEGER
  const lines = plans
    .flatMap(({ adoptions, brokerName }) => adoptions.map((each) => ({ ...each, brokerName })))
    .sort((one, other) => rankOf(other) - rankOf(one))
    .map(({ brokerName, deletedCount, retention, settings, topic }) => {
      const deleted =
        deletedCount === undefined ? 'an unknown number of messages' : countText(deletedCount, 'message')
      return `${topic} on ${brokerName} (${settings.join(' ')}): retention ${retentionText(retention)}; deletes ${deleted}.`
    })
  return lines.length === 0
    ? []
    : ['With the upgrade, these stored settings apply to all consumers:', ...lines]
}

function rowOf(plan: UpgradePlan, catalogues: readonly AdoptionPlan[]): Row {
  const { adoptions, brokerName, isForTables, level, obstacles, presentLevel, state } = plan
  const isOwn = ({ leader }: AdoptionStep): boolean => leader.status.group === brokerName
  const step = catalogues.flatMap(({ steps }) => steps).find(isOwn)
  const differences = catalogues.flatMap((each) =>
    each.differences.filter(({ groups }) => groups.includes(brokerName)),
  )
  return {
    broker: brokerName,
    fromLevel: presentLevel,
    toLevel: state === 'RocketMQ' ? undefined : isForTables ? presentLevel : level,
    state: state === 'current' && step && isNew(step) ? 'ready' : state,
    obstacles: new JsonOnly(obstacles),
    ...(adoptions.length > 0 && { adoptions: new JsonOnly(adoptions) }),
    ...(catalogues.length > 0 && {
      catalogue: step?.action,
      differences: new JsonOnly(differences.map(({ finding }) => finding)),
    }),
  }
}
