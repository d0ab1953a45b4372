import fs, { type BigIntStats } from 'node:fs'
import { errnoOf } from '../../errors.ts'
import { isHidden, readProc } from './process-table.ts'

/** Sorted names in a folder. Empty if the folder does not exist. */
export function namesIn(dir: string): string[] {
  try {
    return fs.readdirSync(dir).sort()
  } catch (error) {
    if (errnoOf(error) === 'ENOENT') return []
    throw error
  }
}

/** Paths of the files of a commit log. */
export function logFilesIn(dir: string): string[] {
  return namesIn(dir)
    .filter((name) => /^\d{20}$/.test(name))
    .map((name) => `${dir}/${name}`)
}

/**
 * Returns the first of these processes that has one of the files mapped into memory. It may use
 * another path for the file, for example in a container. Processes of other users may be hidden.
 */
export function mappingProcess(pids: readonly number[], files: readonly string[]): number | undefined {
  if (pids.length === 0) return undefined
  const ids = new Set(files.map(idOf))
  return pids.find((pid) => {
    return mappedLogFilesIn(readProc(`/proc/${pid}/maps`)).some((path) => {
      const id = idOf(`/proc/${pid}/root${path}`)
      return id !== undefined && ids.has(id)
    })
  })
}

/** Returns the paths in a list of mapped files (`proc_pid_maps(5)`) that may be commit log files. */
export function mappedLogFilesIn(maps: string): string[] {
  return [...new Set(maps.match(/\/.*\/\d{20}$/gm))]
}

/**
 * Identifies a file independent of its path. Uses `stat`, because on some file systems
 * `/proc/<pid>/maps` has other device numbers.
 */
function idOf(path: string): string | undefined {
  let stat: BigIntStats | undefined
  try {
    stat = fs.statSync(path, { throwIfNoEntry: false, bigint: true })
  } catch (error) {
    if (!isHidden(error)) throw error
  }
  return stat && `${stat.dev}:${stat.ino}`
}
