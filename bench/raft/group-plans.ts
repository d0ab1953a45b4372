import { dledgerPlan, heapOf } from '../peer/rocketmq.ts'
import type { ChosenServers } from '../peer/server-choice.ts'
import { baseNameOf } from '../peer/server-name.ts'
import type { ServerPlan } from '../peer/server-plan.ts'
import { ternmqGroupPlan } from '../peer/ternmq.ts'

/** Names of the groups that can be measured, for `--servers` and in reports. */
export const GROUPS = {
  disk: 'ternmq',
  pageCache: 'ternmq-page-cache',
  dledger: 'rocketmq',
  batchPush: 'rocketmq-batch-push',
} as const

export function isDledger(label: string): boolean {
  return label === GROUPS.dledger || label === GROUPS.batchPush
}

/**
 * Plans of the Raft groups chosen on the command line.
 * @throws RangeError for an unknown server
 */
export async function groupPlans(options: ChosenServers): Promise<ServerPlan[]> {
  if (options['ternmq-command'] !== undefined)
    throw new RangeError('--ternmq-command cannot start a Raft group')
  const plans: ServerPlan[] = []
  for (const label of options.servers.split(',')) plans.push(await planOf(label, options))
  return plans
}

function planOf(label: string, options: ChosenServers): Promise<ServerPlan> {
  const common = { label, storeParent: options['store-dir'] }
  const name = baseNameOf(label)
  if (name === GROUPS.disk) return ternmqGroupPlan({ ...common, raftAckFrom: 'DISK' })
  if (name === GROUPS.pageCache) return ternmqGroupPlan({ ...common, raftAckFrom: 'PAGE_CACHE' })
  if (isDledger(label))
    return dledgerPlan({ ...common, heap: heapOf(options.heap), enableBatchPush: label === GROUPS.batchPush })
  throw new RangeError(`--servers must be some of ${Object.values(GROUPS).join(', ')}, got "${label}"`)
}
