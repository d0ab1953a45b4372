import { type Heap, rocketmqPlan } from './rocketmq.ts'
import { baseNameOf } from './server-name.ts'
import type { PlanOptions, ServerPlan } from './server-plan.ts'
import { ternmqPlan } from './ternmq.ts'

/** Options of `plansOf`. */
export interface PlansOptions extends PlanOptions {
  /** Names such as `ternmq`, `ternmq-node24` and `rocketmq`, comma separated, in the order of their start. */
  readonly servers: string
  readonly heap: Heap
  /** Alternative command that starts TernMQ. */
  readonly ternmqCommand: string | undefined
}

/** @throws RangeError for an unknown server */
export async function plansOf(options: PlansOptions): Promise<readonly ServerPlan[]> {
  const plans: ServerPlan[] = []
  for (const server of options.servers.split(',')) {
    if (baseNameOf(server) === 'ternmq') plans.push(await ternmqPlan({ ...options, label: server }))
    else if (server === 'rocketmq') plans.push(await rocketmqPlan(options))
    else throw new RangeError(`--servers must be ternmq, ternmq-nodeNN or rocketmq, got "${server}"`)
  }
  return plans
}
