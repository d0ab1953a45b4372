import { readFile } from '../../../base/atomic-file.ts'
import type { Disk } from '../../../base/host.ts'
import { StoreFile } from '../../../base/store-file.ts'
import { int64At } from '../../../protocol/bytes/big-endian.ts'

export const TIMER_CHECK_FILE = new StoreFile('config/timercheck', {
  about: "progress of RocketMQ's timers, from a RocketMQ store or master",
  detectedBy: 'nothing',
  repairedFrom: 'nowhere',
})

/**
 * Reads the progress of timers in a store that RocketMQ wrote (config/timercheck;
 * docs/protocol/storage.md#checkpoint-and-timercheck).
 * @returns the time before which all timer messages were delivered, ms since 1970; undefined if the
 *   store had none
 */
export function readRocketmqProgress(disk: Disk, rootDir: string): number | undefined {
  const content = readFile(disk, TIMER_CHECK_FILE.pathIn(rootDir))
  return content && content.length >= 8 ? int64At(content, 0) : undefined
}
