// RocketMQ has the queues of BatchCQ topics in a folder and a format of their own (BatchConsumeQueue).
import { firstIndex } from '../../base/first-index.ts'
import type { Disk } from '../../base/host.ts'
import { int32At, int64At, uint16At } from '../../protocol/bytes/big-endian.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import type { QueueEnd } from '../consume-queue/queue-ends.ts'
import { filesIn } from '../files/file-folders.ts'
import { bytesAt } from './lost-log.ts'

/** Size of a BatchConsumeQueue entry. An entry begins with the log offset of its record. */
const ENTRY_BYTES = 46
const [SIZE_AT, FIRST_OFFSET_AT, COUNT_AT] = [8, 28, 36]

/** Returns the ends of RocketMQ's batch consume queues in a store. A queue without entries ends at 0. */
export function foreignBatchQueues(disk: Disk, rootDir: string): (TopicQueue & QueueEnd)[] {
  const root = `${rootDir}/batchconsumequeue`
  const foldersIn = (dir: string): string[] =>
    disk.listSync(dir).filter((name) => disk.statSync(`${dir}/${name}`)?.isDirectory)
  return foldersIn(root).flatMap((topic) =>
    foldersIn(`${root}/${topic}`)
      .filter((name) => /^\d+$/.test(name))
      .map((name) => ({ topic, queueId: Number(name), ...endIn(disk, `${root}/${topic}/${name}`) })),
  )
}

function endIn(disk: Disk, dir: string): QueueEnd {
  for (const name of filesIn(disk, dir).toReversed()) {
    const path = `${dir}/${name}`
    const entryOf = (index: number): Buffer => bytesAt(disk, path, index * ENTRY_BYTES, ENTRY_BYTES)
    const countMax = Math.floor((disk.statSync(path)?.sizeBytes ?? 0) / ENTRY_BYTES)
    const count = firstIndex(0, countMax, (index) => int32At(entryOf(index), SIZE_AT) <= 0)
    if (count === 0) continue
    const last = entryOf(count - 1)
    return {
      queueOffset: int64At(last, FIRST_OFFSET_AT) + uint16At(last, COUNT_AT),
      lastRecordAt: int64At(last, 0),
    }
  }
  return { queueOffset: 0, lastRecordAt: -1 }
}
