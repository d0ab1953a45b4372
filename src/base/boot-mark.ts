import type { Host } from './host.ts'

/** Two computed boot times this close count as the same boot. Clock drift is smaller, and a real reboot is larger. */
const SAME_BOOT_MS = 5000

export type BootHost = Pick<Host, 'bootId' | 'bootTime'>

/** Returns a text that identifies the current boot of the machine, for `isCurrentBoot`. */
export function bootMarkOf({ bootId, bootTime }: BootHost): string {
  if (bootId !== undefined || !bootTime) return bootId ?? ''
  const { atMs, machine } = bootTime()
  return `${atMs}@${machine}`
}

/** Whether the machine has not rebooted since `mark`. Without a boot id, setting the clock looks like a reboot. */
export function isCurrentBoot(
  { bootId, bootTime }: BootHost,
  mark: string,
  withinMs = SAME_BOOT_MS,
): boolean {
  if (bootId !== undefined || !bootTime) return mark === bootId
  const { atMs, machine } = bootTime()
  return mark.endsWith(`@${machine}`) && Math.abs(Number.parseInt(mark, 10) - atMs) <= withinMs
}

/** Whether a stored boot mark must be replaced: after a reboot, or before the clocks drift too far apart. */
export function isBootMarkOutdated(host: BootHost, mark: string): boolean {
  return !isCurrentBoot(host, mark, SAME_BOOT_MS / 2) && mark !== bootMarkOf(host)
}
