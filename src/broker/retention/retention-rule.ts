import type { Retention } from '../../protocol/body/topic-retention.ts'
import { RETENTION_MS } from '../../protocol/model/reserve-time.ts'
import type { LocalLimit } from '../../store/retention/keeper.ts'

/** From this feature level on, all stored settings count as adopted. */
export const ADOPTION_LEVEL = 5

/** Stands for requests that delete records, which are adopted like a setting. */
export const DELETED_RECORDS = 'deleted records'

/** The settings whose effect was smaller before TernMQ 0.12.0. Each keeps that effect until it is adopted. */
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
  /** Whether the records live from the start offsets on, whatever the expiry of the log is. */
  readonly ownsExpiry: boolean
  /** Whether a full disk must leave all of those records. */
  readonly isProtected: boolean
}

/** @param adopted a part of `ADOPTABLE` */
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
  // all settings move the same start offsets, so an older time must not take effect along with another setting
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

/** Kafka's default of both settings is -2, and -1 means no limit. */
export function localLimitOf(configs: ReadonlyMap<string, string>): LocalLimit | undefined {
  const time = configs.get('local.retention.ms')
  const ms = Number(time) >= -1 ? limitOf(time) : undefined
  const bytes = limitOf(configs.get('local.retention.bytes'))
  return ms !== undefined || Number.isFinite(bytes) ? { ms, bytes } : undefined
}

function limitOf(value: string | undefined): number {
  return Number(value) >= 0 ? Number(value) : Number.POSITIVE_INFINITY
}
