import { type DefinitionProblem, itemTitle } from '../../model/types/definitions-report.ts'
import { LIFTING_POLICY } from './delivery-limit.ts'
import { type ManagementApi, pathOf } from './management-api.ts'

type Settings = Readonly<Record<string, unknown>>

/** A queue in the management API. RabbitMQ shows its policies only with its statistics. */
export interface ComparedQueue {
  readonly vhost: string
  readonly name: string
  readonly type?: string
  readonly arguments?: Settings
  readonly effective_policy_definition?: Settings
  readonly operator_policy?: string | null
  readonly delivery_limit?: number | 'unlimited'
}

const COLUMNS = 'vhost,name,type,arguments,effective_policy_definition,operator_policy,delivery_limit'

const SECONDS_PER_UNIT: Settings = { Y: 31_536_000, M: 2_592_000, D: 86_400, h: 3600, m: 60, s: 1 }

/** For each compared queue setting: whether a change from `before` to `after` can drop messages. */
const CAN_DROP_MESSAGES: Record<string, (before: unknown, after: unknown) => boolean> = {
  type: () => false,
  'message-ttl': isLowered,
  expires: isLowered,
  'max-length': isLowered,
  'max-length-bytes': isLowered,
  'max-age': isLowered,
  'delivery-limit': isLowered,
  overflow: (_, after) => after === 'drop-head',
  'dead-letter-exchange': (before) => before !== undefined,
  'dead-letter-routing-key': () => true,
  'dead-letter-strategy': (before) => before === 'at-least-once',
  'consumer-timeout': () => false,
}

export function fetchQueues(api: ManagementApi, vhost: string | undefined): Promise<ComparedQueue[]> {
  return api.json(`${pathOf('queues', vhost)}?columns=${COLUMNS}`)
}

export function keyOf({ name, vhost }: Pick<ComparedQueue, 'name' | 'vhost'>): string {
  return pathOf(vhost, name)
}

/**
 * Compares each queue at source and target. A change that can drop messages is a failure. @param version of RabbitMQ
 */
export function differencesOf(
  source: readonly ComparedQueue[],
  target: readonly ComparedQueue[],
  version: string,
): DefinitionProblem[] {
  const imported = new Map(target.map((queue) => [keyOf(queue), queue]))
  return source.flatMap((queue) => {
    const [item, own] = [
      `limits of ${itemTitle('queue', queue.name, queue.vhost)}`,
      imported.get(keyOf(queue)),
    ]
    if (!own) return []
    const obstacle = whyNotComparable(queue)
    if (obstacle) return { item, reason: `they were not compared, because ${obstacle}`, isFailure: false }
    const [before, after] = [settingsOf(queue, version.startsWith('3.')), settingsOf(own, false)]
    return Object.entries(CAN_DROP_MESSAGES).flatMap(([key, drops]) => {
      if (before[key] === after[key]) return []
      const [was, is] = [before, after].map((each) => JSON.stringify(each[key]) ?? 'not set')
      const isFailure = drops(before[key], after[key])
      const risk = isFailure ? ', which can drop messages' : ''
      return { item, reason: `${key} is ${was} in RabbitMQ, but ${is} here${risk}`, isFailure }
    })
  })
}

function whyNotComparable({
  effective_policy_definition,
  operator_policy,
}: ComparedQueue): string | undefined {
  if (operator_policy === LIFTING_POLICY) return `${LIFTING_POLICY} hides them`
  return effective_policy_definition ? undefined : 'RabbitMQ has no statistics of it yet. Repeat the command'
}

/** Merges a queue's arguments and policy as RabbitMQ does. A negative limit means no limit. */
function settingsOf(queue: ComparedQueue, isVersion3: boolean): Settings {
  const isQuorum = queue.type === 'quorum'
  const settings: Record<string, unknown> = {}
  for (const key of Object.keys(CAN_DROP_MESSAGES)) {
    const values = [queue.arguments?.[`x-${key}`], queue.effective_policy_definition?.[key]]
    if (isQuorum && (key === 'overflow' || (key === 'expires' && isVersion3))) settings[key] = values[1]
    if (typeof (values[0] ?? values[1]) === 'number') values.sort((a, b) => parseLimit(a) - parseLimit(b))
    settings[key] ??= values[0] ?? values[1]
  }
  const limit = queue.delivery_limit ?? settings['delivery-limit'] ?? (isQuorum && !isVersion3 ? 20 : -1)
  return {
    ...settings,
    type: queue.type,
    overflow: settings.overflow ?? 'drop-head',
    'delivery-limit': Number.isFinite(parseLimit(limit)) ? limit : undefined,
  }
}

function isLowered(before: unknown, after: unknown): boolean {
  return parseLimit(after) < parseLimit(before)
}

/** Parses a limit: a number, or an age such as `7D`. Any other value is infinity. */
function parseLimit(value: unknown): number {
  const [, count, unit = 's'] = /^(\d+)([YMDhms])?$/.exec(String(value)) ?? []
  return count === undefined ? Number.POSITIVE_INFINITY : Number(count) * Number(SECONDS_PER_UNIT[unit])
}
