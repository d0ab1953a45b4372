import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'

/** Disk space of a folder that a broker is using, without the files and folders with these names. */
export function diskBytes(path: string, omitted: readonly string[] = []): number {
  const stat = statSync(path, { throwIfNoEntry: false })
  if (!stat?.isDirectory()) return (stat?.blocks ?? 0) * 512
  let names: string[] = []
  try {
    names = readdirSync(path).filter((name) => !omitted.includes(name))
  } catch {
    // the broker has deleted the folder meanwhile
  }
  return names.reduce((sum, name) => sum + diskBytes(join(path, name), omitted), stat.blocks * 512)
}
