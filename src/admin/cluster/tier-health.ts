import { sizeText } from '../../base/written/amounts.ts'
import { UPLOAD_LAG_MS } from '../../protocol/body/alerts.ts'
import type { TierInfo } from '../../protocol/body/tier-reports.ts'
import { countText, spanText } from '../output/rows.ts'
import { DISK_PERCENT } from './runtime-info.ts'

/** Uploads count as late only after this many intervals. A healthy broker lags by one interval plus one upload. */
const LAG_INTERVALS_MIN = 3

/** Whether uploads to tiered storage lag too far behind. A `limitMs` of 0 means no limit. */
export function isUploadLate({ intervalMs, lagMs }: TierInfo, limitMs = UPLOAD_LAG_MS): boolean {
  return limitMs > 0 && lagMs >= Math.max(limitMs, LAG_INTERVALS_MIN * intervalMs)
}

export function uploadLagText({ lagBytes, lagMs }: TierInfo): string {
  return `an upload lag of ${spanText(lagMs)} and ${sizeText(lagBytes)}`
}

export function damagedObjectsText({ damagedObjects, firstDamage }: TierInfo): string {
  return `${countText(damagedObjects, 'damaged or missing object')}. First: ${firstDamage}`
}

/** Whether this disk usage is intended, because it is within the target of healthy tiered storage. */
export function isPlannedUsage(tier: TierInfo | undefined, percent: number): boolean {
  if (!tier?.isOn || tier.problem !== undefined) return false
  return percent <= tier.diskPercent && percent < DISK_PERCENT.critical
}
