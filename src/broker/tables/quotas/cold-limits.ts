import { MqError } from '../../../base/errors.ts'
import { checkGroup } from '../../../protocol/model/names.ts'

const GROUPS_MAX = 1024

/**
 * Parses the setting `coldReadThresholds`: `group:bytes`, joined by `;`.
 * @throws MqError badSetting
 */
export function parseColdLimits(text: string): Map<string, number> {
  const parts = text.split(';').filter((part) => part.trim() !== '')
  if (parts.length > GROUPS_MAX)
    throw new MqError('badSetting', `coldReadThresholds may have at most ${GROUPS_MAX} groups: remove some`)
  return new Map(
    parts.map((part) => {
      const [group = '', ...bytes] = part.split(':')
      return coldLimitOf(group.trim(), bytes.join(':'))
    }),
  )
}

/** Parses one consumer group's limit for reads of old messages. @throws MqError badSetting */
export function coldLimitOf(group: string, bytes: string): [group: string, bytes: number] {
  try {
    checkGroup(group)
  } catch (cause) {
    throw new MqError(
      'badSetting',
      `a limit for cold reads needs a group, got ${JSON.stringify(group.slice(0, 100))}`,
      { cause },
    )
  }
  // Accept 19 digits, because Java's Long.MAX_VALUE is the usual way to exempt a group.
  if (/^\d{1,19}$/.test(bytes.trim())) return [group, Math.min(Number(bytes), Number.MAX_SAFE_INTEGER)]
  throw new MqError(
    'badSetting',
    `the limit for cold reads of group ${group} must be a number of bytes, got ${JSON.stringify(bytes.slice(0, 40))}`,
  )
}

export function coldLimitsText(limits: ReadonlyMap<string, number>): string {
  return Array.from(limits, ([group, bytes]) => `${group}:${bytes}`).join(';')
}
