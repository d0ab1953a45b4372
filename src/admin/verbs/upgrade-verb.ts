import { messageOf } from '../../base/errors.ts'
import type { Adoption } from '../../protocol/body/topic-retention.ts'
import type { BrokerChoice } from '../cluster/cluster.ts'
import { unregisteredMembers } from '../cluster/refused-brokers.ts'
import { flag } from '../option.ts'
import { retentionText } from '../output/retention-text.ts'
import { counted } from '../output/rows.ts'
import { planUpgrades, type UpgradePlan, upgradeGroup } from '../replication/group-upgrade.ts'
import { JsonOnly, type Row, table, type Verb, type VerbContext, verb } from '../verb.ts'
import { choice } from './topic-verbs.ts'

const NO_WAY_BACK =
  'This ends the way back: an upgraded group refuses replicas that run an older TernMQ or RocketMQ, and may write data that they cannot read.'

const QUESTION_LINES = 6

const upgrade = verb('cluster', 'upgrade', {
  about:
    'raise the feature level of brokers after all their replicas run the new version; this ends the way back',
  options: {
    ...choice,
    dryRun: flag('only check the replicas, and show what would change'),
    ignoreAbsent: flag('treat former slaves and masters that are not connected as removed'),
  },
  destroys: ({ dryRun }) => (dryRun ? undefined : 'upgrade'),
  isLossless: true,
  effect: () => NO_WAY_BACK,
  async question(context, input) {
    const changes = adoptionLines(await plansOf(context, input))
    const more = changes.length > QUESTION_LINES ? ['More topics change: --dry-run lists all.'] : []
    return [...changes.slice(0, QUESTION_LINES), ...more, NO_WAY_BACK].join(' ')
  },
  async run(context, input) {
    const plans = await plansOf(context, input)
    const changes = adoptionLines(plans)
    const ready = plans.filter(({ state }) => state === 'ready')
    const obstacles = plans.flatMap((plan) => plan.obstacles.map((text) => `${plan.brokerName}: ${text}`))
    const rows = plans.map(rowOf)
    if (obstacles.length > 0)
      return {
        ...table(rows, undefined, obstacles),
        failure: 'Nothing was changed, because not all groups are ready.',
      }
    if (ready.length === 0) return table(rows, undefined, 'There is nothing to upgrade.')
    if (input.dryRun)
      return table(rows, undefined, [
        ...changes,
        'To upgrade, repeat the command without --dry-run.',
        NO_WAY_BACK,
      ])
    for (const plan of ready) {
      try {
        await upgradeGroup(context, plan)
      } catch (error) {
        rows[plans.indexOf(plan)] = { ...rowOf(plan), state: 'unfinished' }
        return { ...table(rows, undefined, 'It is safe to repeat the command.'), failure: messageOf(error) }
      }
      rows[plans.indexOf(plan)] = { ...rowOf(plan), state: 'upgraded' }
    }
    return table(rows, undefined, [...changes, NO_WAY_BACK])
  },
})

export const upgradeVerbs: readonly Verb[] = [upgrade]

async function plansOf(
  context: VerbContext,
  input: BrokerChoice & { readonly ignoreAbsent: boolean },
): Promise<UpgradePlan[]> {
  const registered = await context.cluster.chosen(input)
  const brokers = [...registered, ...(await unregisteredMembers(context.cluster, registered))]
  return planUpgrades(context, brokers, { ignoresAbsent: input.ignoreAbsent, withCatalogue: new Set() })
}

/** The topics that lose most messages come first. */
function adoptionLines(plans: readonly UpgradePlan[]): string[] {
  const rankOf = ({ deletedCount }: Adoption): number => deletedCount ?? Number.MAX_SAFE_INTEGER
  const lines = plans
    .flatMap(({ adoptions, brokerName }) => adoptions.map((each) => ({ ...each, brokerName })))
    .sort((one, other) => rankOf(other) - rankOf(one))
    .map(({ brokerName, deletedCount, retention, settings, topic }) => {
      const deleted =
        deletedCount === undefined ? 'an unknown number of messages' : counted(deletedCount, 'message')
      return `${topic} on ${brokerName} (${settings.join(' ')}): retention ${retentionText(retention)}; deletes ${deleted}.`
    })
  return lines.length === 0
    ? []
    : ['With the upgrade, these stored settings apply to all consumers:', ...lines]
}

function rowOf({ adoptions, brokerName, level, obstacles, presentLevel, state }: UpgradePlan): Row {
  return {
    broker: brokerName,
    fromLevel: presentLevel,
    toLevel: state === 'RocketMQ' ? undefined : level,
    state,
    obstacles: new JsonOnly(obstacles),
    ...(adoptions.length > 0 && { adoptions: new JsonOnly(adoptions) }),
  }
}
