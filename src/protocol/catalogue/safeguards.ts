import { type JsonFields, readText } from '../json/json-fields.ts'
import { type GroupFeatures, keepsMessagesWhenFull } from '../model/group-features.ts'

/** The durability and security settings of a broker, by name. Comparisons skip a setting that one side lacks. */
export type Safeguards = Readonly<Record<string, string>>

/** Returns a function that ranks the listed values, weakest first. All other values rank below them. */
function rankByOrder(...values: string[]): (value: string) => number {
  return (value) => values.indexOf(value)
}

/** For each safeguard setting, a function that ranks its values. A higher rank is safer. */
const SAFETY_RANKS = new Map<string, (value: string) => number>([
  ['fileReservedTime', Number],
  ['cleanFileForciblyEnable', rankByOrder('auto', 'false')],
  ['flushDiskType', rankByOrder('SYNC_FLUSH')],
  ['raftAckFrom', rankByOrder('DISK')],
  ['authenticationEnabled', rankByOrder('true')],
  ['authorizationEnabled', rankByOrder('true')],
  ['aclEnable', rankByOrder('true')],
  ['mqttAllowAnonymous', rankByOrder('auto', 'false')],
  ['mqttCertificateUser', (value) => Number(value !== 'none')],
  ['tlsServerMode', rankByOrder('enforcing')],
  ['tlsServerNeedClientAuth', rankByOrder('require')],
])

export function safeguardsOf(settings: object): Safeguards {
  const chosen = Object.entries(settings).filter(([name]) => SAFETY_RANKS.has(name))
  return Object.fromEntries(chosen.map(([name, value]) => [name, String(value)]))
}

/** The safety settings that a new broker must match. `cleanFileForciblyEnable=auto` depends on the feature level. */
export function requiredSafeguards(settings: object, features: GroupFeatures): Safeguards {
  const own = safeguardsOf(settings)
  const [given, same] = keepsMessagesWhenFull(features) ? ['false', 'auto'] : ['auto', 'true']
  return own.cleanFileForciblyEnable === given ? { ...own, cleanFileForciblyEnable: same } : own
}

/** Returns the names of the settings whose `offered` value is less safe than the `wanted` one. */
export function weakerSafeguards(offered: Safeguards, wanted: Safeguards): string[] {
  return [...SAFETY_RANKS].flatMap(([name, rank]) => {
    const [value, least] = [offered[name], wanted[name]]
    return value !== undefined && least !== undefined && rank(value) < rank(least) ? name : []
  })
}

/** @throws MqError badBody */
export function readSafeguards(fields: JsonFields, name: string): Safeguards | undefined {
  return fields.has(name) ? Object.fromEntries(fields.table(name, readText)) : undefined
}
