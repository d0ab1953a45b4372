import type { File } from '../../../../base/host.ts'
import { addChecksums } from './run-sums.ts'
import {
  compareTimers,
  positionAfter,
  putTimerEntry,
  TIMER_ENTRY_BYTES,
  type TimerEntry,
  type TimerPosition,
} from './timer-entry.ts'
import { type RunFolder, TimerRun } from './timer-run.ts'

/** Number of entries per write. */
const CHUNK_ENTRIES = 2048

/**
 * Merges several synced runs into a new one, beginning at a position, and syncs it to disk.
 * @param pause called regularly, so that other work is not blocked
 * @throws the disk's error
 */
export async function mergeRuns(parts: {
  place: RunFolder
  runs: readonly TimerRun[]
  from: TimerPosition
  /** Name of the new run. */
  to: string
  /** Returns the entry to write; undefined leaves it out. Must not change the order. Default: all entries unchanged. */
  pick?: (entry: TimerEntry) => TimerEntry | undefined
  pause: () => Promise<void>
}): Promise<TimerRun> {
  const { place, from, pick, to, pause } = parts
  const { disk, dir } = place
  // Open the runs again: they are still being read, so the merge needs its own cursors.
  const runs = parts.runs.map((run) => TimerRun.open(place, run))
  const file = disk.openSync(`${dir}/${to}`, 'create')
  try {
    for (const run of runs) run.seek(from)
    let count = 0
    const sums: number[] = []
    for (let done = false; !done; await pause()) {
      const chunk = await nextEntries(runs)
      const picked = pick ? chunk.flatMap((entry) => pick(entry) ?? []) : chunk
      addChecksums(sums, await writeEntries(file, count, picked), count * TIMER_ENTRY_BYTES)
      count += picked.length
      done = chunk.length < CHUNK_ENTRIES
    }
    await file.datasync()
    disk.syncDirSync(dir)
    return TimerRun.open(place, { name: to, count, sums })
  } catch (error) {
    // Delete the partial file, so that the next attempt has the space on a full disk.
    disk.unlinkSync(`${dir}/${to}`)
    throw error
  } finally {
    file.closeSync()
    for (const run of runs) run.close()
  }
}

async function nextEntries(runs: readonly TimerRun[]): Promise<TimerEntry[]> {
  const entries: TimerEntry[] = []
  while (entries.length < CHUNK_ENTRIES) {
    for (const run of runs) if (!run.isLoaded) await run.load()
    const first = runs.reduce<TimerEntry | undefined>((least, { first: entry }) => {
      return entry && (!least || compareTimers(entry, least) < 0) ? entry : least
    }, undefined)
    if (!first) break
    entries.push(first)
    const next = positionAfter(first)
    // Skip duplicates, because the same timer may be in two runs.
    for (const run of runs) {
      for (let entry = run.first; entry && compareTimers(entry, next) < 0; entry = run.first) run.shift()
    }
  }
  return entries
}

async function writeEntries(file: File, count: number, entries: readonly TimerEntry[]): Promise<Buffer> {
  const bytes = Buffer.allocUnsafe(entries.length * TIMER_ENTRY_BYTES)
  for (const [index, entry] of entries.entries()) putTimerEntry(bytes, index * TIMER_ENTRY_BYTES, entry)
  const start = count * TIMER_ENTRY_BYTES
  for (let at = 0; at < bytes.length; ) at += await file.write([bytes.subarray(at)], start + at)
  return bytes
}
