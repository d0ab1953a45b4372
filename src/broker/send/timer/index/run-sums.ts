import type { Disk } from '../../../../base/host.ts'
import type { ReadSteps } from '../../../../base/steps.ts'
import { checksumOf, chunksOf } from '../../../../base/twin.ts'
import { TIMER_ENTRY_BYTES } from './timer-entry.ts'

/** Number of timer entries that are read together and share one checksum. */
export const BLOCK_ENTRIES = 2048
const BLOCK_BYTES = BLOCK_ENTRIES * TIMER_ENTRY_BYTES

/** A file of the timer index, as listed in a snapshot. */
export interface TimerRunInfo {
  readonly name: string
  readonly count: number
  /** CRC-32 of each block. Snapshots of older versions have none. */
  readonly sums?: readonly number[] | undefined
}

/** Adds the checksums of bytes that are appended to a run. */
export function addChecksums(sums: number[], bytes: Buffer, at: number): void {
  for (let done = 0; done < bytes.length; ) {
    const block = Math.floor((at + done) / BLOCK_BYTES)
    const part = bytes.subarray(done, (block + 1) * BLOCK_BYTES - at)
    sums[block] = checksumOf(part, sums[block])
    done += part.length
  }
}

/** Computes the checksums of a file. */
export function* checksumsOfFile(disk: Disk, path: string): ReadSteps<number[]> {
  const sums: number[] = []
  for (const block of chunksOf(disk, path, 0, BLOCK_BYTES)) {
    sums.push(checksumOf(block))
    yield { bytes: block.length }
  }
  return sums
}
