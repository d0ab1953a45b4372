// The file `ternmq/restored-marks` has the log end in its first line, then one `topic queueId offset` per line.

import type { Disk } from '../../../base/host.ts'
import { StateFile } from '../../../base/store-file.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { StoreOwner } from '../../../store/store-owner.ts'

export const RESTORED_MARKS_FILE = new StateFile<readonly string[]>('ternmq/restored-marks', {
  about:
    'left by a restore until the log has grown: the first record of an idempotent producer in each queue',
  detectedBy: 'twin',
  repairedFrom: 'twin',
  backup: 'leftOut',
  codec: {
    encode: (lines) => Buffer.from(lines.join('\n')),
    decode: (content) => content.toString().split('\n'),
  },
})

/**
 * Records the first producer mark of each queue while a restore builds the queues. A backup's tables are older than its
 * log, so they can lack a queue with marks. Recovery would find such a queue, but a restored store needs no recovery.
 * @returns the store's owner, whose `save` must be called when the store has opened
 */
export function recordRestoredMarks(disk: Disk, store: MessageStore): StoreOwner & { save(): void } {
  const firsts = new Map<object, string>()
  return {
    marked(queue, offset) {
      if (!firsts.has(queue)) firsts.set(queue, `${queue.topic} ${queue.queueId} ${offset}`)
    },
    save() {
      const file = RESTORED_MARKS_FILE.in(disk, store.settings.rootDir)
      if (firsts.size > 0) file.replaceSync([`${store.log.end}`, ...firsts.values()])
    },
  }
}

/**
 * Reports the marks saved by a restore, as recovery would. Each start repeats this until the log has grown, because the
 * broker can be killed before the producer table is saved.
 * @throws the disk's error
 */
export function replayRestoredMarks(disk: Disk, store: MessageStore): void {
  const [logEnd, ...lines] = RESTORED_MARKS_FILE.in(disk, store.settings.rootDir).read() ?? []
  if (logEnd === undefined) return
  if (store.log.end > Number(logEnd)) {
    RESTORED_MARKS_FILE.deleteIn(disk, store.settings.rootDir)
    return
  }
  for (const line of lines) {
    const [topic = '', queueId, offset] = line.split(' ')
    const queue = store.queues.existing(topic, Number(queueId))
    if (queue) store.owner.marked?.(queue, Number(offset))
  }
}
