import type { Disk } from '../../base/host.ts'
import { jsonLine } from '../../base/saved-state.ts'
import { StateFile } from '../../base/store-file.ts'
import { WHOLE_BATCHES } from '../../protocol/batch/stored-batch.ts'

/** File that shows that a RocketMQ broker wrote batches to the log. A format feature would lock out Java slaves. */
export const FOREIGN_BATCHES_FILE = new StateFile<true>('ternmq/foreign-batches', {
  about: 'marks that the log has had whole batches of a RocketMQ broker',
  detectedBy: 'twin',
  repairedFrom: 'twin',
  backup: 'restoredFirst',
  codec: { encode: jsonLine, decode: () => true },
})

/** Whether a store has saved that its log has had batches. */
export function hasBatchMark(disk: Disk, rootDir: string, usedFeatures: readonly string[]): boolean {
  return usedFeatures.includes(WHOLE_BATCHES.name) || FOREIGN_BATCHES_FILE.in(disk, rootDir).read() === true
}

/** Saves that the log has batches. Called before a checkpoint, because recovery does not scan the log before it. */
export function saveBatchMark(disk: Disk, rootDir: string, usedFeatures: readonly string[]): void {
  if (!hasBatchMark(disk, rootDir, usedFeatures)) FOREIGN_BATCHES_FILE.in(disk, rootDir).replaceSync(true)
}
