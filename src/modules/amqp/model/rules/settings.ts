import { QUEUE_TYPES, type QueueType } from '../types/definitions.ts'
import { OWN_QUEUE } from '../types/jms-format.ts'
import type { Table, Value } from '../types/table.ts'
import { type Check, FLAG, integer, NAME, oneOf, text } from './value-checks.ts'

interface Setting {
  readonly check: Check
  /** Queues of other types refuse the argument, and do not match a policy with the key. Default: all. */
  readonly types?: readonly QueueType[]
  /** `user`: policies may have it. `operator`: operator policies too. Default: it is only an argument. */
  readonly policy?: 'user' | 'operator'
  readonly isPolicyOnly?: true
  /** Whether a repeated declaration may differ in it. */
  readonly isLoose?: true
  /** Whether it tunes RabbitMQ's storage or placement, and so has no effect here. */
  readonly isInert?: true
}

/** RabbitMQ's limit for a time to live. */
export const TEN_YEARS_MS = 315_360_000_000
const COUNT = integer(0)
const LOCATOR = oneOf(
  ['client-local', 'balanced', 'random', 'least-leaders', 'min-masters'],
  'invalid_queue_locator_arg',
)
const UNRESERVED = text((name) => !/^amq\.|[\r\n]/.test(name) && !OWN_QUEUE.test(name), 'invalid_queue_name')
const NOT_ITSELF = text((name) => name !== '{queue}', 'invalid_queue_name')
const QUEUES = ['classic', 'quorum'] as const

/** The settings of RabbitMQ 4.2, and those for JMS, by their policy key. A queue argument has the prefix `x-`. */
export const SETTINGS: ReadonlyMap<string, Setting> = new Map(
  Object.entries<Setting>({
    expires: { check: integer(1, TEN_YEARS_MS), types: QUEUES, policy: 'operator' },
    'message-ttl': { check: integer(0, TEN_YEARS_MS), types: QUEUES, policy: 'operator' },
    'dead-letter-exchange': { check: NAME, types: QUEUES, policy: 'user' },
    'dead-letter-routing-key': { check: NAME, types: QUEUES, policy: 'user' },
    'dead-letter-strategy': {
      check: oneOf(['at-most-once', 'at-least-once'], 'invalid_dlx_strategy'),
      types: ['quorum'],
      policy: 'user',
    },
    'max-length': { check: COUNT, types: QUEUES, policy: 'operator' },
    'max-length-bytes': { check: COUNT, policy: 'operator' },
    'max-priority': { check: integer(0, 255, 'max_value_exceeded'), types: ['classic'] },
    overflow: {
      check: oneOf(['drop-head', 'reject-publish', 'reject-publish-dlx'], 'invalid_overflow'),
      types: QUEUES,
      policy: 'operator',
    },
    'single-active-consumer': { check: FLAG, types: QUEUES },
    'queue-type': { check: oneOf(QUEUE_TYPES, `"unsupported queue type '%'"`) },
    'delivery-limit': { check: integer(), types: ['quorum'], policy: 'operator' },
    'max-age': {
      check: text((value) => /^0*[1-9]\d*[YMDhms]$/.test(value), 'invalid_max_age'),
      types: ['stream'],
      policy: 'user',
    },
    'consumer-timeout': { check: COUNT, policy: 'user', isLoose: true },
    jms: {
      check: oneOf(['queue', 'temporary', 'subscription', 'shared'], 'invalid_jms_kind'),
      types: QUEUES,
      isLoose: true,
    },
    'jms-interest': { check: () => undefined, types: ['classic'], isLoose: true },
    'jms-dead-letter-queue': {
      check: (value) => NAME(value) ?? UNRESERVED(value) ?? NOT_ITSELF(value),
      types: QUEUES,
      policy: 'user',
      isLoose: true,
    },
    'jms-delivery-limit': {
      check: (value) => integer(value === -1 ? -1 : 1)(value),
      types: QUEUES,
      policy: 'operator',
      isLoose: true,
    },
    'jms-priorities': { check: FLAG, types: QUEUES, policy: 'user', isLoose: true },
    'alternate-exchange': { check: NAME, policy: 'user', isPolicyOnly: true },
    'queue-mode': {
      check: oneOf(['default', 'lazy'], `"unsupported queue mode '%'"`),
      types: ['classic'],
      policy: 'user',
      isInert: true,
    },
    'queue-version': { check: integer(1, 2), types: ['classic'], policy: 'operator', isInert: true },
    'queue-master-locator': { check: LOCATOR, types: ['classic'], policy: 'user', isInert: true },
    'queue-leader-locator': { check: LOCATOR, policy: 'user', isInert: true },
    'max-in-memory-length': { check: COUNT, types: ['quorum'], policy: 'operator', isInert: true },
    'max-in-memory-bytes': { check: COUNT, types: ['quorum'], policy: 'operator', isInert: true },
    'quorum-initial-group-size': { check: integer(1), types: ['quorum'], isInert: true },
    'target-group-size': {
      isPolicyOnly: true,
      check: integer(1),
      types: ['quorum'],
      policy: 'operator',
      isInert: true,
    },
    'initial-cluster-size': { check: integer(1), types: ['stream'], policy: 'user', isInert: true },
    'stream-max-segment-size-bytes': { check: COUNT, types: ['stream'], policy: 'user', isInert: true },
    'stream-filter-size-bytes': { check: COUNT, policy: 'user', isLoose: true, isInert: true },
  }),
)

/** Undefined if the queue argument is unknown. */
export function settingOfArgument(name: string): Setting | undefined {
  const setting = name.startsWith('x-') ? SETTINGS.get(name.slice(2)) : undefined
  return setting?.isPolicyOnly ? undefined : setting
}

export function isSettingOf(type: QueueType, key: string): boolean {
  return SETTINGS.get(key)?.types?.includes(type) ?? true
}

/** Merges settings. Of two limits the lower one applies, where a negative one means none. */
export function merged(weaker: Table, stronger: Table): Table {
  const all: Record<string, Value> = { ...weaker, ...stronger }
  for (const [key, value] of Object.entries(weaker)) {
    const other = all[key]
    if (typeof value === 'number' && typeof other === 'number' && value >= 0 && (other < 0 || value < other))
      all[key] = value
  }
  return all
}
