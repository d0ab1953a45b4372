import { sizeText } from '../../base/written/amounts.ts'
import type { Retention } from '../../protocol/body/topic-retention.ts'

const TIME_UNITS = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['min', 60_000],
  ['s', 1000],
] as const

/** Formats a retention, such as `3 d (broker)`, `30 d, 1 GiB/queue`, `compacted` or `forever`. */
export function retentionText({ bytes, isCompacted, isOwn, ms }: Retention): string {
  const limits = [
    isCompacted && 'compacted',
    ms >= 0 && timeText(ms),
    bytes !== undefined && `${sizeText(bytes)}/queue`,
  ]
  return `${limits.filter(Boolean).join(', ') || 'forever'}${isOwn ? '' : ' (broker)'}`
}

function timeText(ms: number): string {
  const [unit, unitMs] = TIME_UNITS.find(([, each]) => ms % each === 0) ?? ['ms', 1]
  return `${ms / unitMs} ${unit}`
}
