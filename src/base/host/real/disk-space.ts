import type { StatsFs } from 'node:fs'
import type { DiskSpace } from '../../host.ts'

/** Type of FUSE file systems. Docker Desktop, sshfs and many others use them. */
const FUSE_TYPE = 0x65735546

/** Block size assumed for a FUSE file system that reports none. */
const FUSE_BLOCK_BYTES = 4096

/**
 * Calculates the space of a file system like `df` and RocketMQ
 * (UtilAll.getDiskPartitionSpaceUsedPercent): blocks reserved for root are neither used nor free.
 * @param stat Newer Node.js versions provide the block size as `frsize`. `bsize` is the
 *   preferred read size, which often differs on FUSE.
 */
export function diskSpaceOf(
  stat: Pick<StatsFs, 'type' | 'bsize' | 'blocks' | 'bfree' | 'bavail'> & { readonly frsize?: number },
): DiskSpace {
  const { type, bsize, frsize, blocks, bfree, bavail } = stat
  const guessed = type === FUSE_TYPE ? Math.min(bsize, FUSE_BLOCK_BYTES) : bsize
  const blockBytes = frsize || guessed
  return { totalBytes: blockBytes * (blocks - bfree + bavail), freeBytes: blockBytes * bavail }
}
