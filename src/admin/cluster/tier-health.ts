import { sizeText } from '../../base/written/amounts.ts'
import { UPLOAD_LAG_MS } from '../../protocol/body/alerts.ts'
import type { TierInfo } from '../../protocol/body/tier-reports.ts'
import { countText, spanText } from '../output/rows.ts'
import { DISK_PERCENT } from './runtime-info.ts'

/** Tiered storage counts as late only after this many upload intervals. A healthy broker lags by just over one. */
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

/** Whether a high disk usage is normal, because it is within the usage target of working tiered storage. */
export function isPlannedUsage(tier: TierInfo | undefined, percent: number): boolean {
  if (!tier?.isOn || tier.problem !== undefined) return false
  return percent <= tier.diskPercent && percent < DISK_PERCENT.critical
}
