import { isUtf8 } from 'node:buffer'
import { sumOf, type TwinContent } from './twin.ts'

/**
 * Why a file is as it is.
 * - `rewritten`: by a program that knows no twins, or just before a crash.
 * - `edited`, `deleted`: by an operator.
 */
export type Verdict =
  | { readonly kind: 'same' | 'rewritten' | 'edited' | 'deleted' }
  | { readonly kind: 'damaged'; readonly reason: string }

export interface Evidence {
  readonly twin: TwinContent
  readonly content: Buffer | undefined
  readonly backup: Buffer | undefined
  /** How much earlier than its twin the file was modified. */
  readonly olderMs: number
  /** How much later than the twin both the file and its `.bak` were modified. */
  readonly bothNewerMs: number
  readonly mayBeDeleted: boolean
}

/** The clock may have been set back before an edit. */
const OLDER_MS_MAX = 30 * 60_000

/** A copy of a store gives neighbouring files new times, in any order. */
const NEWER_MS_MIN = 1000

/** For a file that differs from its twin: tells damage from intended changes (docs/decisions/0037-small-files-have-twins.md). */
export function verdictOf(evidence: Evidence): Verdict {
  const { backup, content, mayBeDeleted, twin } = evidence
  if (!content && !backup && mayBeDeleted) return { kind: 'deleted' }
  if (hasOtherWriter(evidence)) return { kind: 'rewritten' }
  const reason = damageOf(evidence)
  if (reason !== undefined) return { kind: 'damaged', reason }
  return { kind: content && startsWith(content, twin.content) ? 'rewritten' : 'edited' }
}

/** Each program that replaces the file also replaces its `.bak`. If it repeats earlier versions, only the times tell. */
function hasOtherWriter({ backup, bothNewerMs, mayBeDeleted, twin }: Evidence): boolean {
  if (!backup) return mayBeDeleted && twin.backupSum !== 0
  if (bothNewerMs > NEWER_MS_MIN) return true
  const sum = sumOf(backup)
  return sum !== twin.backupSum && !twin.earlier.includes(sum)
}

function damageOf({ content, olderMs, twin }: Evidence): string | undefined {
  if (!content) return 'is missing'
  if (startsWith(twin.content, content)) return 'is incomplete'
  if (twin.earlier.includes(sumOf(content)) || olderMs > OLDER_MS_MAX) return 'is an older version'
  if (content.length !== twin.bytes) return undefined
  if (differsInOneBit(content, twin.content)) return 'has one changed bit'
  return content.includes(0) || !isUtf8(content) ? 'has bytes that are not text' : undefined
}

export function startsWith(content: Buffer, start: Buffer): boolean {
  return content.subarray(0, start.length).equals(start)
}

function differsInOneBit(one: Buffer, other: Buffer): boolean {
  const at = one.findIndex((byte, index) => byte !== other[index])
  const bits = one.readUInt8(at) ^ other.readUInt8(at)
  return (bits & (bits - 1)) === 0 && one.subarray(at + 1).equals(other.subarray(at + 1))
}
