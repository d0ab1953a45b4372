import type { Clock } from '../../base/host.ts'
import { encodeRecoverGroupRequest } from '../../protocol/body/recover-group-request.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { awaitChange } from '../cluster/awaited-change.ts'
import { statusAt } from '../cluster/refused-brokers.ts'
import { flag, required, text } from '../option.ts'
import { localText } from '../output/rows.ts'
import { planRecovery, type RecoveryPlan, storeText } from '../topology/replication/recovery-plan.ts'
import { findSurvivors } from '../topology/replication/survivors.ts'
import { type Row, table, type Verb, type VerbContext, verb } from '../verb.ts'

const COLUMNS = ['member', 'address', 'raftGroup', 'term', 'entry', 'logEnd', 'isChosen']

export const recoverVerb: Verb = verb('broker', 'recover', {
  about:
    'continue a Raft group that has lost its majority with the best store that is left, and fence all others',
  options: {
    broker: required('broker', 'brokerName of the group, or host:port of members, separated by commas'),
    from: text('member', 'dLegerSelfId or host:port of the store that continues (default: the newest)'),
    dryRun: flag('only compare the stores, and show what can be lost'),
  },
  positional: ['broker'],
  destroys: ({ broker, dryRun }) => (dryRun ? undefined : broker),
  effect: ({ broker }) =>
    `This continues ${broker} with one store, and gives up the messages that only other stores have. --dry-run shows which.`,
  async question({ clock, cluster }, { broker, from }) {
    const plan = planRecovery(await findSurvivors(cluster, broker), from)
    return [`This continues ${broker} with ${storeText(plan.chosen)}.`, ...lossWarningsOf(plan, clock)].join(
      ' ',
    )
  },
  async run(context, { broker, dryRun, from }) {
    const plan = planRecovery(await findSurvivors(context.cluster, broker), from)
    const { name } = plan.chosen.raft
    if (!dryRun) await executeRecovery(context, plan)
    const outcome = dryRun ? [`Nothing was changed. Without --dry-run, ${name} continues.`] : nextSteps(plan)
    const notes = [...lossWarningsOf(plan, context.clock), ...outcome]
    return { ...table(rowsOf(plan), COLUMNS, notes), shown: { isChosen: { heading: 'continues' } } }
  },
})

async function executeRecovery(
  context: VerbContext,
  { chosen, keepsGroup, survivors }: RecoveryPlan,
): Promise<void> {
  const { address, raft, store } = chosen
  const givenUp = survivors.map((each) => each.store.groupId)
  const body = encodeRecoverGroupRequest({ groupId: store.groupId, keepsGroup, givenUp })
  await context.cluster.broker(address, RequestCode.TERN_RECOVER_GROUP, {}, body)
  const isLed = async (): Promise<boolean> =>
    Boolean((await statusAt(context.cluster, address))?.raft?.leader)
  await awaitChange(context, isLed, `The group of ${raft.name} has got no leader`)
}

function rowsOf({ chosen, survivors }: RecoveryPlan): Row[] {
  return survivors.map(({ address, raft, self, store }) => ({
    member: raft.name,
    address,
    raftGroup: store.groupId || undefined,
    term: store.lastTerm || undefined,
    entry: store.lastIndex || undefined,
    logEnd: self.logEnd,
    isChosen: address === chosen.address,
    isDamaged: store.isDamaged,
    newestMs: store.newestMs || undefined,
  }))
}

function lossWarningsOf(
  { chosen: { raft, store }, keepsGroup, lost, passedOver }: RecoveryPlan,
  clock: Clock,
): string[] {
  const since = store.newestMs > 0 ? ` after ${localText(clock.localTime(store.newestMs))}` : ''
  return [
    !keepsGroup &&
      lost.length > 0 &&
      `Can be lost: messages that ${lost.join(' and ')} confirmed without ${raft.name}${since}. Their queue offsets are used again.`,
    !keepsGroup &&
      'The last changes of offsets, topics and users can be lost, and a send without a response can appear.',
    raft.isFenced && 'Lost: all messages of the group that has the name now.',
    ...passedOver.map((each) => `Lost: messages that only ${storeText(each)} has.`),
    store.isDamaged && `The store of ${raft.name} is damaged: consumers skip what it cannot read.`,
    'No store is deleted.',
  ].filter((line) => typeof line === 'string')
}

function nextSteps({ chosen: { raft }, keepsGroup }: RecoveryPlan): string[] {
  if (keepsGroup) return [`The group of ${raft.name} has the name again. The other groups are fenced.`]
  return [
    `${raft.name} leads a new group, and the old members are fenced. Until others have joined, each message has only one copy.`,
    'Start the other members with empty folders. Move their old stores aside until you have checked the messages.',
  ]
}
