import { QUEUE_TYPES, type QueueType } from '../types/definitions.ts'
import { JMS_INTERNAL_QUEUE } from '../types/jms-format.ts'
import type { Table, Value } from '../types/table.ts'
import { type Check, FLAG, integer, NAME, oneOf, text } from './value-checks.ts'

interface Setting {
  readonly check: Check
  /** The queue types that support this setting. Default: all. A policy with this key skips other types. */
  readonly types?: readonly QueueType[]
  /** `user`: allowed in policies. `operator`: also in operator policies. Default: allowed only as a queue argument. */
  readonly policy?: 'user' | 'operator'
  readonly isPolicyOnly?: true
  /** Whether a repeated declaration may have a different value. */
  readonly isLoose?: true
  /** Whether the setting only tunes RabbitMQ's storage or placement, and so has no effect here. */
  readonly isInert?: true
}

/** RabbitMQ's limit for a time to live. */
export const TEN_YEARS_MS = 315_360_000_000
const NON_NEGATIVE_CHECK = integer(0)
const LOCATOR_CHECK = oneOf(
  ['client-local', 'balanced', 'random', 'least-leaders', 'min-masters'],
  'invalid_queue_locator_arg',
)
const UNRESERVED_NAME_CHECK = text(
  (name) => !/^amq\.|[\r\n]/.test(name) && !JMS_INTERNAL_QUEUE.test(name),
  'invalid_queue_name',
)
const NOT_BARE_PLACEHOLDER = text((name) => name !== '{queue}', 'invalid_queue_name')
const NON_STREAM_TYPES = ['classic', 'quorum'] as const

/** The queue settings of RabbitMQ 4.2 and of JMS, by policy key. As queue arguments, they have the prefix `x-`. */
export const SETTINGS: ReadonlyMap<string, Setting> = new Map(
  Object.entries<Setting>({
    expires: { check: integer(1, TEN_YEARS_MS), types: NON_STREAM_TYPES, policy: 'operator' },
    'message-ttl': { check: integer(0, TEN_YEARS_MS), types: NON_STREAM_TYPES, policy: 'operator' },
    'dead-letter-exchange': { check: NAME, types: NON_STREAM_TYPES, policy: 'user' },
    'dead-letter-routing-key': { check: NAME, types: NON_STREAM_TYPES, policy: 'user' },
    'dead-letter-strategy': {
      check: oneOf(['at-most-once', 'at-least-once'], 'invalid_dlx_strategy'),
      types: ['quorum'],
      policy: 'user',
    },
    'max-length': { check: NON_NEGATIVE_CHECK, types: NON_STREAM_TYPES, policy: 'operator' },
    'max-length-bytes': { check: NON_NEGATIVE_CHECK, policy: 'operator' },
    'max-priority': { check: integer(0, 255, 'max_value_exceeded'), types: ['classic'] },
    overflow: {
      check: oneOf(['drop-head', 'reject-publish', 'reject-publish-dlx'], 'invalid_overflow'),
      types: NON_STREAM_TYPES,
      policy: 'operator',
    },
    'single-active-consumer': { check: FLAG, types: NON_STREAM_TYPES },
    'queue-type': { check: oneOf(QUEUE_TYPES, `"unsupported queue type '%'"`) },
    'delivery-limit': { check: integer(), types: ['quorum'], policy: 'operator' },
    'max-age': {
      check: text((value) => /^0*[1-9]\d*[YMDhms]$/.test(value), 'invalid_max_age'),
      types: ['stream'],
      policy: 'user',
    },
    'consumer-timeout': { check: NON_NEGATIVE_CHECK, policy: 'user', isLoose: true },
    jms: {
      check: oneOf(['queue', 'temporary', 'subscription', 'shared'], 'invalid_jms_kind'),
      types: NON_STREAM_TYPES,
      isLoose: true,
    },
    'jms-interest': { check: () => undefined, types: ['classic'], isLoose: true },
    'jms-dead-letter-queue': {
      check: (value) => NAME(value) ?? UNRESERVED_NAME_CHECK(value) ?? NOT_BARE_PLACEHOLDER(value),
      types: NON_STREAM_TYPES,
      policy: 'user',
      isLoose: true,
    },
    'jms-delivery-limit': {
      check: (value) => integer(value === -1 ? -1 : 1)(value),
      types: NON_STREAM_TYPES,
      policy: 'operator',
      isLoose: true,
    },
    'jms-priorities': { check: FLAG, types: NON_STREAM_TYPES, policy: 'user', isLoose: true },
    'alternate-exchange': { check: NAME, policy: 'user', isPolicyOnly: true },
    'queue-mode': {
      check: oneOf(['default', 'lazy'], `"unsupported queue mode '%'"`),
      types: ['classic'],
      policy: 'user',
      isInert: true,
    },
    'queue-version': { check: integer(1, 2), types: ['classic'], policy: 'operator', isInert: true },
    'queue-master-locator': { check: LOCATOR_CHECK, types: ['classic'], policy: 'user', isInert: true },
    'queue-leader-locator': { check: LOCATOR_CHECK, policy: 'user', isInert: true },
    'max-in-memory-length': {
      check: NON_NEGATIVE_CHECK,
      types: ['quorum'],
      policy: 'operator',
      isInert: true,
    },
    'max-in-memory-bytes': {
      check: NON_NEGATIVE_CHECK,
      types: ['quorum'],
      policy: 'operator',
      isInert: true,
    },
    'quorum-initial-group-size': { check: integer(1), types: ['quorum'], isInert: true },
    'target-group-size': {
      isPolicyOnly: true,
      check: integer(1),
      types: ['quorum'],
      policy: 'operator',
      isInert: true,
    },
    'initial-cluster-size': { check: integer(1), types: ['stream'], policy: 'user', isInert: true },
    'stream-max-segment-size-bytes': {
      check: NON_NEGATIVE_CHECK,
      types: ['stream'],
      policy: 'user',
      isInert: true,
    },
    'stream-filter-size-bytes': { check: NON_NEGATIVE_CHECK, policy: 'user', isLoose: true, isInert: true },
  }),
)

/** Returns the setting for a queue argument, or undefined if it is unknown. */
export function settingOfArgument(name: string): Setting | undefined {
  const setting = name.startsWith('x-') ? SETTINGS.get(name.slice(2)) : undefined
  return setting?.isPolicyOnly ? undefined : setting
}

export function isSettingOf(type: QueueType, key: string): boolean {
  return SETTINGS.get(key)?.types?.includes(type) ?? true
}

/** Merges settings; `stronger` wins. For two limits the lower one wins, and a negative limit means none. */
export function mergeSettings(weaker: Table, stronger: Table): Table {
  const all: Record<string, Value> = { ...weaker, ...stronger }
  for (const [key, value] of Object.entries(weaker)) {
    const other = all[key]
    if (typeof value === 'number' && typeof other === 'number' && value >= 0 && (other < 0 || value < other))
      all[key] = value
  }
  return all
}
