import type { Disk } from '#ternmq/base/host.ts'
import type { ConsecutiveEntries } from '#ternmq/store/files/entry-checksums.ts'
import type { ServerMachine } from '../cluster/server-machine.ts'
import { contentOf, pathsIn, usedBytesOf } from '../machine/file-faults.ts'
import { INDEX_ENTRIES } from './replicas.ts'

const ENTRY_BYTES = 20

/**
 * Finds a file of a queue or the key index that has not changed, and lacks its checksum. The lists only grow, so they
 * also have checksums of groups that have grown since. Nothing uses or restores those.
 */
export function unlistedFile({ disk, system }: ServerMachine, before: Disk): string | undefined {
  return [...pathsIn(before, 'consumequeue/'), ...pathsIn(before, 'index/')].find((path) => {
    const content = contentOf(disk, path)
    if (!content || !contentOf(before, path)?.equals(content)) return false
    const group = groupIn(path, content)
    return group.entries.length > 0 && !system?.broker?.store.entryChecksums.has(group)
  })
}

/** The files of the matrix have one group each. Entry 0 of an index file is unused. */
function groupIn(path: string, content: Buffer): ConsecutiveEntries {
  const used = (all: Buffer): Buffer =>
    all.subarray(0, Math.ceil(usedBytesOf(all) / ENTRY_BYTES) * ENTRY_BYTES)
  return path.startsWith('index/')
    ? { entries: used(content.subarray(-(INDEX_ENTRIES - 1) * ENTRY_BYTES)), first: 0, offsetAt: 4 }
    : { entries: used(content), first: Number(path.split('/').at(-1)) / ENTRY_BYTES, offsetAt: 0 }
}
