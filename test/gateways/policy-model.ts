// The rules of docs/operations/security.md, without the product's code.
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'

export const TOPICS = ['pay', 'payroll', 'orders']
export const GROUPS = ['bill', 'billing']
export const ACTIONS = ['Pub', 'Sub', 'Create', 'Update', 'Delete', 'Get', 'List']

/** In the order of precedence. */
const RESOURCES = [
  ...['Topic:pay', 'Topic:payroll', 'Topic:orders', 'Topic:payr*', 'Topic:pay*', 'Topic:*'],
  ...['Group:bill', 'Group:billing', 'Group:bill*', 'Group:*', '*'],
]

/** Tests connect from 127.0.0.1. */
const ELSEWHERE = '192.0.2.0/24'

interface Policy {
  readonly policyType: string
  readonly entries: readonly {
    readonly resource: string
    readonly actions: readonly string[]
    readonly decision: string
    readonly sourceIps: readonly string[]
  }[]
}

/** Returns policies whose entries are in the order of precedence, or for odd seeds in the opposite one. */
export function drawPolicies(seed: number): Policy[] {
  const random = new SeededRandom(seed)
  const chance = (percent: number): boolean => random.u32() % 100 < percent
  const entryOf = (resource: string) => {
    const actions = ACTIONS.filter(() => chance(40))
    return {
      resource,
      actions: actions.length === 0 || chance(25) ? ['All'] : actions,
      decision: chance(60) ? 'Allow' : 'Deny',
      sourceIps: chance(75) ? [] : [chance(50) ? ELSEWHERE : '127.0.0.0/8'],
    }
  }
  const resources = seed % 2 === 0 ? RESOURCES : RESOURCES.toReversed()
  return Object.entries({ Custom: 45, Default: 20 })
    .map(([policyType, percent]) => ({
      policyType,
      entries: resources.filter(() => chance(percent)).map(entryOf),
    }))
    .filter(({ entries }) => entries.length > 0)
}

/** Undefined if no entry decides. */
export function modelDecision(
  policies: readonly Policy[],
  wanted: string,
  action: string,
): string | undefined {
  const matching = RESOURCES.filter((each) =>
    each.endsWith('*') ? wanted.startsWith(each.slice(0, -1)) : each === wanted,
  )
  const deciding = policies
    .flatMap(({ entries }) => matching.flatMap((each) => entries.filter(({ resource }) => resource === each)))
    .find(
      ({ actions, sourceIps }) =>
        (actions.includes('All') || actions.includes(action)) && !sourceIps.includes(ELSEWHERE),
    )
  return deciding?.decision
}
