import type { Table } from '../types/table.ts'
import { SETTINGS, settingOfArgument } from './settings.ts'

/**
 * Returns the queue arguments or policy keys that are accepted but have no effect.
 * @param prefix `x-` for arguments. By default, names with or without it count
 */
export function inertSettings(table: Table, prefix = ''): string[] {
  return Object.keys(table).filter((name) => {
    const setting = settingOfArgument(name) ?? SETTINGS.get(name)
    return !setting || setting.isInert || !name.startsWith(prefix)
  })
}
