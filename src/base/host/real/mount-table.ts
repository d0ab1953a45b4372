import fs from 'node:fs'
import { dirname, resolve } from 'node:path'
import { readProc } from './process-table.ts'

/** Returns the mount point of the file system, or bind mount, that contains this path. */
export function mountOf(path: string): string {
  const full = resolve(path)
  return mountIn(readProc('/proc/self/mountinfo'), full) ?? topOfDevice(full)
}

/** Finds the mount point in a mount table (`proc_pid_mountinfo(5)`). Undefined if the table has none for the path. */
export function mountIn(table: string, path: string): string | undefined {
  let found: string | undefined
  for (const line of table.split('\n')) {
    const mount = line.split(' ', 5)[4]?.replace(/\\(\d{3})/g, (_escape, octal: string) => {
      return String.fromCharCode(Number.parseInt(octal, 8))
    })
    if (mount === undefined || mount.length <= (found?.length ?? 0)) continue
    if (path === mount || path.startsWith(mount === '/' ? mount : `${mount}/`)) found = mount
  }
  return found
}

/**
 * Used without a mount table: returns the highest parent folder on the same device. Does not detect
 * bind mounts of the same device.
 */
function topOfDevice(path: string): string {
  const device = deviceOf(path)
  let top = path
  for (let above = dirname(top); above !== top; above = dirname(top)) {
    if (device !== undefined && deviceOf(above) !== device) break
    top = above
  }
  return top
}

function deviceOf(path: string): number | undefined {
  return fs.statSync(path, { throwIfNoEntry: false })?.dev
}
