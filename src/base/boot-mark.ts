import type { Host } from './host.ts'

/** A boot moves the boot time by the whole uptime before it. A smaller difference comes from the clocks. */
const SAME_BOOT_MS = 5000

export type BootHost = Pick<Host, 'bootId' | 'bootTime'>

/** Returns a text by which `isPresentBoot` recognizes this boot of the machine. */
export function bootMarkOf({ bootId, bootTime }: BootHost): string {
  if (bootId !== undefined || !bootTime) return bootId ?? ''
  const { atMs, machine } = bootTime()
  return `${atMs}@${machine}`
}

/** Whether the page cache of the time of a mark still exists. Without a boot id, a clock step counts as a boot. */
export function isPresentBoot(
  { bootId, bootTime }: BootHost,
  mark: string,
  withinMs = SAME_BOOT_MS,
): boolean {
  if (bootId !== undefined || !bootTime) return mark === bootId
  const { atMs, machine } = bootTime()
  return mark.endsWith(`@${machine}`) && Math.abs(Number.parseInt(mark, 10) - atMs) <= withinMs
}

/** Whether a stored mark must be replaced: after a boot, or before the clocks drift too far apart. */
export function isMarkOutdated(host: BootHost, mark: string): boolean {
  return !isPresentBoot(host, mark, SAME_BOOT_MS / 2) && mark !== bootMarkOf(host)
}
