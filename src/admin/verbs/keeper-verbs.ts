import { SET_KEEPER } from '../../protocol/catalogue/adoption.ts'
import { awaitChange } from '../cluster/awaited-change.ts'
import { mapConcurrently } from '../cluster/many-requests.ts'
import { flag, required, text } from '../option.ts'
import { fetchClusterGroups, requireJoined } from '../topology/adoption/cluster-groups.ts'
import { planRecovery } from '../topology/adoption/recovery-plan.ts'
import { type CatalogueReader, catalogueStatus } from '../topology/catalogue/catalogue-reader.ts'
import { done, table, type Verb, type VerbContext, verb } from '../verb.ts'
import { brokerOptions } from './selection.ts'

const DATA_LOSS_WARNING = 'Changes that the chosen copy lacks are undone, including revocations.'

const moveCatalogueVerb = verb('cluster', 'move-catalogue', {
  about: 'make another broker group the keeper of the catalogue, while clients work',
  options: { to: required('broker', 'name of the next keeper'), cluster: brokerOptions.cluster },
  positional: ['to'],
  async run(context, { cluster, to }) {
    await setKeeper(context, requireJoined(await fetchClusterGroups(context.cluster, cluster), to), {
      keeper: to,
      isForced: false,
    })
    return done(`${to} keeps the catalogue.`, { keeper: to })
  },
})

const recoverCatalogueVerb = verb('cluster', 'recover-catalogue', {
  about:
    'continue with the copy of another broker group after the keeper of the catalogue was lost or restored',
  options: {
    to: text(
      'broker',
      'the group whose copy counts, and which becomes the keeper (default: the newest copy)',
    ),
    cluster: brokerOptions.cluster,
    dryRun: flag('only show the copies, and the next keeper'),
    ignoreAbsent: flag('go on although groups are down, whose copies can be newer'),
  },
  destroys: ({ dryRun }) => (dryRun ? undefined : 'recover'),
  effect: () => `${DATA_LOSS_WARNING} Make sure that a keeper which does not respond has stopped.`,
  async run(context, input) {
    const { leaders, obstacle, source } = await planRecovery(
      await fetchClusterGroups(context.cluster, input.cluster),
      input,
    )
    const rows = leaders.map(({ status: { group, keeper, position, problem } }) => ({
      broker: group,
      revision: position.revision,
      follows: keeper,
      problem,
    }))
    const keeper = source.status.group
    const result = (note?: string[]) => ({ ...table(rows, undefined, note), isProse: true })
    if (obstacle !== undefined) return { ...result(), failure: obstacle }
    if (input.dryRun) return result([`${keeper} would keep the catalogue.`, DATA_LOSS_WARNING])
    const force = (leader: CatalogueReader): Promise<void> =>
      setKeeper(context, leader, { keeper, isForced: true })
    await force(source)
    await mapConcurrently(
      leaders.filter((leader) => leader !== source),
      force,
    )
    return result([
      `${keeper} keeps the catalogue now. If a group returns and waits, repeat the command with --to ${keeper}.`,
    ])
  },
})

export const keeperVerbs: readonly Verb[] = [moveCatalogueVerb, recoverCatalogueVerb]

/** Makes a broker group follow a new catalogue keeper, and waits until the group serves clients again. */
async function setKeeper(
  context: VerbContext,
  leader: CatalogueReader,
  call: { readonly keeper: string; readonly isForced: boolean },
): Promise<void> {
  await leader.call(SET_KEEPER, call)
  const isDone = async (): Promise<boolean> => {
    const status = await catalogueStatus(context.cluster, leader.address)
    return status?.keeper === call.keeper && status.isCleared && status.applied >= status.position.head
  }
  await awaitChange(context, isDone, `${leader.status.group} has not applied the catalogue of ${call.keeper}`)
}
