// Kafka's per-group settings (GroupConfig). The defaults are Kafka's, and the ranges include Kafka's.
import { SHARE_GROUPS } from '../../../../base/release.ts'
import { ConfigType } from '../../../../protocol/model/kafka-settings.ts'
import type { GroupConfigEntry } from '../../model/stored-group-configs.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { Refusal } from '../refusal.ts'

type Configs = ReadonlyMap<string, string>

interface GroupConfigRule<Value> {
  readonly name: string
  readonly fallback: string
  readonly type: number
  readonly expected: string
  /** Parses a group setting's value. Undefined if the text is invalid. */
  parse(text: string): Value | undefined
}

const DURATION = /^by_duration:P(?=.)(?:(\d+)D)?(?:T(?=.)(?:(\d+)H)?(?:(\d+)M)?(?:(\d+(?:\.\d*)?)S)?)?$/i
const UNITS_MS = [86_400_000, 3_600_000, 60_000, 1000]

/** The rule for `share.auto.offset.reset`. A duration is parsed to the first record's age in milliseconds. */
const startRule: GroupConfigRule<'earliest' | 'latest' | number> = {
  name: 'share.auto.offset.reset',
  fallback: 'latest',
  type: ConfigType.STRING,
  expected: 'earliest, latest, or a duration such as by_duration:PT1H',
  parse: (text) => {
    if (text === 'earliest' || text === 'latest') return text
    const found = DURATION.exec(text)
    return found ? UNITS_MS.reduce((sum, ms, at) => sum + ms * Number(found[at + 1] ?? 0), 0) : undefined
  },
}

const RULES = {
  consumerHeartbeatMs: integerRule('consumer.heartbeat.interval.ms', 5000, 100, 60_000),
  consumerSessionMs: integerRule('consumer.session.timeout.ms', 45_000, 1000, 1_800_000),
  shareStart: startRule,
  deliveriesMax: integerRule('share.delivery.count.limit', 5, 2, 1000),
  shareHeartbeatMs: integerRule('share.heartbeat.interval.ms', 5000, 100, 60_000),
  readsCommitted: booleanRule(
    'share.isolation.level',
    'read_uncommitted',
    'read_committed',
    'read_uncommitted',
  ),
  locksMax: integerRule('share.partition.max.record.locks', 2000, 1, 10_000),
  lockMs: integerRule('share.record.lock.duration.ms', 30_000, 1000, 3_600_000),
  mayRenew: booleanRule('share.renew.acknowledge.enable', 'true', 'true', 'false'),
  shareSessionMs: integerRule('share.session.timeout.ms', 45_000, 1000, 1_800_000),
}

export type GroupSettings = {
  readonly [Name in keyof typeof RULES]: NonNullable<ReturnType<(typeof RULES)[Name]['parse']>>
}

export const GROUP_CONFIG_RULES: readonly GroupConfigRule<unknown>[] = Object.values(RULES)

const NO_ENTRY: GroupConfigEntry = { configs: {} }
const parsedSettingsCache = new WeakMap<GroupConfigEntry, GroupSettings>()

/** Returns a group's parsed settings, with defaults. @param group its stored name */
export function groupSettingsOf({ state }: Pick<GatewayParts, 'state'>, group: string): GroupSettings {
  return settingsIn(state.groupConfigs.get(group) ?? NO_ENTRY)
}

/**
 * Changes a group's settings at all brokers.
 * @throws Refusal if one is invalid; MqError below the feature level, and as `Catalogue.change`
 */
export function changeGroupConfigs(
  { broker, state }: GatewayParts,
  group: string,
  nextOf: (before: Configs) => Configs,
  isDryRun: boolean,
): Promise<void> | void {
  const { kind } = state.groupConfigs
  return broker.catalogue.change(
    (draft) => {
      const next = nextOf(new Map(Object.entries(draft.get(kind, group)?.configs ?? {})))
      const entry = checkedEntry(next)
      if (isDryRun) return
      if (next.size === 0) draft.delete(kind, group)
      else {
        broker.store.features.use(SHARE_GROUPS)
        draft.set(kind, group, entry)
      }
    },
    { reach: 'live' },
  )
}

function checkedEntry(configs: Configs): GroupConfigEntry {
  for (const [name, text] of configs) {
    const rule = GROUP_CONFIG_RULES.find((each) => each.name === name)
    if (!rule) throw invalidConfig(`groups have no setting ${name.slice(0, 80)}`)
    if (text.length > 80 || rule.parse(text) === undefined)
      throw invalidConfig(`${name} must be ${rule.expected}, got "${text.slice(0, 80)}"`)
  }
  const entry = { configs: Object.fromEntries([...configs].sort()) }
  const settings = settingsIn(entry)
  for (const type of ['consumer', 'share'] as const)
    if (settings[`${type}SessionMs`] <= settings[`${type}HeartbeatMs`])
      throw invalidConfig(`${type}.session.timeout.ms must be greater than ${type}.heartbeat.interval.ms`)
  return entry
}

function settingsIn(entry: GroupConfigEntry): GroupSettings {
  const known = parsedSettingsCache.get(entry)
  if (known) return known
  const settings = Object.fromEntries(
    Object.entries(RULES).map(([key, { fallback, name, parse }]) => [
      key,
      parse(entry.configs[name] ?? fallback) ?? parse(fallback),
    ]),
  ) as GroupSettings
  parsedSettingsCache.set(entry, settings)
  return settings
}

function integerRule(name: string, fallback: number, min: number, max: number): GroupConfigRule<number> {
  return {
    name,
    fallback: String(fallback),
    type: ConfigType.INT,
    expected: `an integer from ${min} to ${max}`,
    parse: (text) =>
      /^\d+$/.test(text) && Number(text) >= min && Number(text) <= max ? Number(text) : undefined,
  }
}

function booleanRule(name: string, fallback: string, yes: string, no: string): GroupConfigRule<boolean> {
  return {
    name,
    fallback,
    type: yes === 'true' ? ConfigType.BOOLEAN : ConfigType.STRING,
    expected: `${yes} or ${no}`,
    parse: (text) => ([yes, no].includes(text.toLowerCase()) ? text.toLowerCase() === yes : undefined),
  }
}

function invalidConfig(message: string): Refusal {
  return new Refusal(ErrorCode.INVALID_CONFIG, message)
}
