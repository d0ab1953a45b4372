import { isUtf8 } from 'node:buffer'
import { checksumOf, type TwinContent } from './twin.ts'

/**
 * How a file relates to its twin.
 * - `rewritten`: by a program that does not update twins, or just before a crash.
 * - `edited`, `deleted`: by an operator.
 */
export type TwinVerdict =
  | { readonly kind: 'same' | 'rewritten' | 'edited' | 'deleted' }
  | { readonly kind: 'damaged'; readonly reason: string }

export interface Evidence {
  readonly twin: TwinContent
  readonly content: Buffer | undefined
  readonly backup: Buffer | undefined
  /** How much older the file's modification time is than its twin's. */
  readonly olderMs: number
  /** How much later than the twin both the file and its `.bak` were modified. */
  readonly bothNewerMs: number
  readonly mayBeDeleted: boolean
}

/** A file this much older than its twin is an outdated version. A smaller gap may be an edit after a clock change. */
const OLDER_MS_MAX = 30 * 60_000

/** File and `.bak` must be this much newer than the twin to suggest another writer: a copy reorders times. */
const NEWER_MS_MIN = 1000

/** Whether a file differs from its twin by damage or intent (docs/decisions/0037-small-files-have-twins.md). */
export function verdictOf(evidence: Evidence): TwinVerdict {
  const { backup, content, mayBeDeleted, twin } = evidence
  if (!content && !backup && mayBeDeleted) return { kind: 'deleted' }
  if (hasOtherWriter(evidence)) return { kind: 'rewritten' }
  const reason = damageReasonOf(evidence)
  if (reason !== undefined) return { kind: 'damaged', reason }
  return { kind: content && startsWith(content, twin.content) ? 'rewritten' : 'edited' }
}

/** Whether another program has replaced the file, judging by the `.bak`: its content, or else its time. */
function hasOtherWriter({ backup, bothNewerMs, mayBeDeleted, twin }: Evidence): boolean {
  if (!backup) return mayBeDeleted && twin.backupSum !== 0
  if (bothNewerMs > NEWER_MS_MIN) return true
  const sum = checksumOf(backup)
  return sum !== twin.backupSum && !twin.earlier.includes(sum)
}

function damageReasonOf({ content, olderMs, twin }: Evidence): string | undefined {
  if (!content) return 'is missing'
  if (startsWith(twin.content, content)) return 'is incomplete'
  if (twin.earlier.includes(checksumOf(content)) || olderMs > OLDER_MS_MAX) return 'is an older version'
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
