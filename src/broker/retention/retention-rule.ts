import type { Retention } from '../../protocol/body/topic-retention.ts'
import { RETENTION_MS } from '../../protocol/model/reserve-time.ts'
import type { LocalRetentionLimit } from '../../store/retention/retention-rules.ts'

/** From this feature level on, all stored retention settings are adopted: they apply to all protocols. */
export const ADOPTION_LEVEL = 5

/** A pseudo-setting for DeleteRecords requests. Once it is adopted, the deletions apply to all protocols. */
export const DELETED_RECORDS = 'deleted records'

/** Settings whose effect grew in TernMQ 0.12.0. An older value keeps its old effect until it is adopted (opted in). */
export const ADOPTABLE: readonly string[] = [
  'cleanup.policy',
  'retention.bytes',
  RETENTION_MS,
  DELETED_RECORDS,
]

/** Which records of a topic are kept (docs/operations/retention.md). */
export interface RetentionRule {
  /** Whether the last record of each key is kept. */
  readonly isCompacted: boolean
  /** Whether records are deleted by their age, and by the size of their queue. */
  readonly isDeleting: boolean
  /** Age at which records are deleted; Infinity for no limit. Undefined: the topic has no such setting. */
  readonly retentionMs: number | undefined
  /** Size of a queue beyond which its oldest records are deleted; Infinity for no limit. */
  readonly retentionBytes: number
  /** Whether the rule and the start offsets apply to the consumers of all protocols. */
  readonly isAdopted: boolean
  /** Whether the topic's start offsets alone decide which records are kept, regardless of the log's expiry. */
  readonly ownsExpiry: boolean
  /** Whether the kept records must survive even a full disk. */
  readonly isProtected: boolean
}

/** Builds a topic's retention rule. @param adopted the settings that apply to all protocols, as since 0.12.0 */
export function retentionRuleOf(
  configs: ReadonlyMap<string, string>,
  adopted: readonly string[],
): RetentionRule {
  const cleanup = configs.get('cleanup.policy') ?? 'delete'
  const [isCompacted, isDeleting] = [cleanup.includes('compact'), cleanup.includes('delete')]
  const retentionMs = configs.has(RETENTION_MS) ? limitOf(configs.get(RETENTION_MS)) : undefined
  const retentionBytes = limitOf(
    isDeleting && adopted.includes('retention.bytes') ? configs.get('retention.bytes') : undefined,
  )
  const ownsExpiry =
    isCompacted || !isDeleting || retentionMs !== undefined || Number.isFinite(retentionBytes)
  // An old `retention.ms` must be opted in by itself. Opting in another setting must not make it delete records.
  const isAdopted = retentionMs === undefined ? adopted.length > 0 : adopted.includes(RETENTION_MS)
  const isProtected = ownsExpiry && (isAdopted || !isDeleting)
  return { isCompacted, isDeleting, retentionMs, retentionBytes, isAdopted, ownsExpiry, isProtected }
}

/**
 * The age at which a topic loses its records; Infinity for no limit.
 * @param brokerMs fileReservedTime
 */
export function keptMsOf({ isCompacted, isDeleting, retentionMs }: RetentionRule, brokerMs: number): number {
  if (!isDeleting) return Number.POSITIVE_INFINITY
  return retentionMs ?? (isCompacted ? Number.POSITIVE_INFINITY : brokerMs)
}

/** The retention that all consumers of a topic have, for tools. */
export function shownRetention(rule: RetentionRule, brokerMs: number): Retention {
  const { isAdopted, isCompacted, ownsExpiry, retentionBytes } = rule
  const isOwn = isAdopted && ownsExpiry
  const ms = Math.round(isOwn ? keptMsOf(rule, brokerMs) : brokerMs)
  return {
    ms: Number.isSafeInteger(ms) ? ms : -1,
    bytes: isOwn && Number.isSafeInteger(retentionBytes) ? retentionBytes : undefined,
    isCompacted: isOwn && isCompacted,
    isOwn,
  }
}

/** Reads `local.retention.ms` and `local.retention.bytes`. Kafka's default for both is -2; -1 means no limit. */
export function localLimitOf(configs: ReadonlyMap<string, string>): LocalRetentionLimit | undefined {
  const time = configs.get('local.retention.ms')
  const ms = Number(time) >= -1 ? limitOf(time) : undefined
  const bytes = limitOf(configs.get('local.retention.bytes'))
  return ms !== undefined || Number.isFinite(bytes) ? { ms, bytes } : undefined
}

function limitOf(value: string | undefined): number {
  return Number(value) >= 0 ? Number(value) : Number.POSITIVE_INFINITY
}
