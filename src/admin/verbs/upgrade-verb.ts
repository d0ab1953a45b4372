import { messageOf } from '../../base/errors.ts'
import { unregisteredMembers } from '../cluster/refused-brokers.ts'
import { flag } from '../option.ts'
import { planUpgrades, type UpgradePlan, upgradeGroup } from '../replication/group-upgrade.ts'
import { JsonOnly, type Row, table, type Verb, verb } from '../verb.ts'
import { choice } from './topic-verbs.ts'

const NO_WAY_BACK =
  'This ends the way back: an upgraded group refuses replicas that run an older TernMQ or RocketMQ, and may write data that they cannot read.'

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
  async run(context, input) {
    const { cluster } = context
    const registered = await cluster.chosen(input)
    const brokers = [...registered, ...(await unregisteredMembers(cluster, registered))]
    const plans = await planUpgrades(context, brokers, input.ignoreAbsent)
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
      return table(rows, undefined, ['To upgrade, repeat the command without --dry-run.', NO_WAY_BACK])
    for (const plan of ready) {
      try {
        await upgradeGroup(context, plan)
      } catch (error) {
        rows[plans.indexOf(plan)] = { ...rowOf(plan), state: 'unfinished' }
        return { ...table(rows, undefined, 'It is safe to repeat the command.'), failure: messageOf(error) }
      }
      rows[plans.indexOf(plan)] = { ...rowOf(plan), state: 'upgraded' }
    }
    return table(rows, undefined, NO_WAY_BACK)
  },
})

export const upgradeVerbs: readonly Verb[] = [upgrade]

function rowOf({ brokerName, level, obstacles, presentLevel, state }: UpgradePlan): Row {
  return {
    broker: brokerName,
    fromLevel: presentLevel,
    toLevel: state === 'RocketMQ' ? undefined : level,
    state,
    obstacles: new JsonOnly(obstacles),
  }
}
