import { tmpdir } from 'node:os'
import { reportOptions } from '../measure/recorded-report.ts'
import { heapOf } from './rocketmq.ts'
import type { MasterRole, ServerPlan } from './server-plan.ts'
import { plansOf } from './server-plans.ts'

/**
 * Options that all server benches have in common: where the servers run, and where the report is
 * written.
 */
export const serverOptions = {
  heap: { type: 'string', default: 'normal' },
  'ternmq-command': { type: 'string' },
  'store-dir': { type: 'string', default: tmpdir() },
  ...reportOptions,
} as const

/** The chosen servers and how to run them. */
export interface ChosenServers {
  readonly servers: string
  readonly heap: string
  readonly 'ternmq-command'?: string | undefined
  readonly 'store-dir': string
}

/**
 * Plans of the servers chosen on the command line, with asynchronous flushing.
 * @param masterRole see `PlanOptions`
 * @throws RangeError for an unknown server
 */
export async function chosenPlans(
  options: ChosenServers,
  masterRole?: MasterRole,
): Promise<readonly ServerPlan[]> {
  return plansOf({
    masterRole,
    servers: options.servers,
    storeParent: options['store-dir'],
    flushDiskType: 'ASYNC_FLUSH',
    heap: heapOf(options.heap),
    ternmqCommand: options['ternmq-command'],
  })
}
