import type { Retention } from '../../protocol/body/topic-retention.ts'

const BYTE_UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB']

const TIME_UNITS = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['min', 60_000],
  ['s', 1000],
] as const

/** `512 B`, `1.5 GiB` */
export function sizeText(bytes: number): string {
  const power = Math.min(Math.floor(Math.log2(Math.max(bytes, 1)) / 10), BYTE_UNITS.length - 1)
  return `${Number((bytes / 1024 ** power).toFixed(1))} ${BYTE_UNITS[power]}`
}

/** `3 d (broker)`, `30 d, 1 GiB/queue`, `compacted`, `forever` */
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
