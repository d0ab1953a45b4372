/** Bits of `perm` of a topic or broker. */
export const Permission = {
  /** New topics may be created with this one as template (TBW102). */
  INHERIT: 1,
  WRITE: 2,
  READ: 4,
  PRIORITY: 8,
} as const

/** Permission of an ordinary topic. */
export const PERMISSION_DEFAULT = Permission.READ | Permission.WRITE

/** Whether messages may be sent. */
export function isWritable(perm: number): boolean {
  return (perm & Permission.WRITE) !== 0
}

/** Whether messages may be pulled. */
export function isReadable(perm: number): boolean {
  return (perm & Permission.READ) !== 0
}

/** Whether the topic may be a template for new ones. */
export function isInherited(perm: number): boolean {
  return (perm & Permission.INHERIT) !== 0
}

/**
 * Whether this `perm` is valid for a topic. RocketMQ's tools reject the priority bit and all higher
 * bits (PermName.isValid).
 */
export function isValidPermission(perm: number): boolean {
  return Number.isInteger(perm) && perm >= 0 && perm < Permission.PRIORITY
}

/** Formats `perm` like the tools: `RW-` for 6, `RWX` for 7. */
export function permissionText(perm: number): string {
  return `${isReadable(perm) ? 'R' : '-'}${isWritable(perm) ? 'W' : '-'}${isInherited(perm) ? 'X' : '-'}`
}

/** Reads a `perm` from its digit, or from its letters with or without dashes. Undefined for other texts. */
export function permissionOf(text: string): number | undefined {
  if (/^0*[0-7]$/.test(text)) return Number(text)
  if (!/^(?=.)[R-]?[W-]?[X-]?$/i.test(text)) return undefined
  const bit = (letter: string, value: number): number => (text.toUpperCase().includes(letter) ? value : 0)
  return bit('R', Permission.READ) | bit('W', Permission.WRITE) | bit('X', Permission.INHERIT)
}
