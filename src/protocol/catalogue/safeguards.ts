import { type JsonFields, readText } from '../json/json-fields.ts'
import { type GroupFeatures, keepsMessagesAt } from '../model/group-features.ts'

/** Values of the settings that protect messages or restrict access. A name that one side lacks is not compared. */
export type Safeguards = Readonly<Record<string, string>>

/** Returns a rank for the listed values, weakest first. All other values are below them. */
function rising(...values: string[]): (value: string) => number {
  return (value) => values.indexOf(value)
}

/** A higher rank is safer. */
const RANKS = new Map<string, (value: string) => number>([
  ['fileReservedTime', Number],
  ['cleanFileForciblyEnable', rising('auto', 'false')],
  ['flushDiskType', rising('SYNC_FLUSH')],
  ['raftAckFrom', rising('DISK')],
  ['authenticationEnabled', rising('true')],
  ['authorizationEnabled', rising('true')],
  ['aclEnable', rising('true')],
  ['mqttAllowAnonymous', rising('auto', 'false')],
  ['mqttCertificateUser', (value) => Number(value !== 'none')],
  ['tlsServerMode', rising('enforcing')],
  ['tlsServerNeedClientAuth', rising('require')],
])

export function safeguardsOf(settings: object): Safeguards {
  const chosen = Object.entries(settings).filter(([name]) => RANKS.has(name))
  return Object.fromEntries(chosen.map(([name, value]) => [name, String(value)]))
}

/** What a group requires of a new broker. At the group's level, `auto` means the same as `true` or `false`. */
export function requiredSafeguards(settings: object, features: GroupFeatures): Safeguards {
  const own = safeguardsOf(settings)
  const [given, same] = keepsMessagesAt(features) ? ['false', 'auto'] : ['auto', 'true']
  return own.cleanFileForciblyEnable === given ? { ...own, cleanFileForciblyEnable: same } : own
}

/** Returns the names whose offered value is less safe than the wanted one. */
export function weakerSafeguards(offered: Safeguards, wanted: Safeguards): string[] {
  return [...RANKS].flatMap(([name, rank]) => {
    const [value, least] = [offered[name], wanted[name]]
    return value !== undefined && least !== undefined && rank(value) < rank(least) ? name : []
  })
}

/** @throws MqError badBody */
export function readSafeguards(fields: JsonFields, name: string): Safeguards | undefined {
  return fields.has(name) ? Object.fromEntries(fields.table(name, readText)) : undefined
}
