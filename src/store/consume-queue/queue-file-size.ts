import { messageOf } from '../../base/errors.ts'
import type { Disk, Logger } from '../../base/host.ts'
import { StoreFile } from '../../base/store-file.ts'
import type { ConsumeQueueTable } from './consume-queue-table.ts'

export const QUEUE_SIZE_FILE = new StoreFile('ternmq/queue-file-size', {
  about: 'size of the queue files',
  detectedBy: 'nothing',
  repairedFrom: 'scratch',
  backup: 'leftOut',
  removedBy: 'logReset',
})

/**
 * Sets the size of new queue files to that of existing ones, even if another is configured:
 * RocketMQ does not open a store with two sizes. `<store>/ternmq/queue-file-size` saves the size,
 * so that a start need not check any queue. It is only a hint and not made durable: an incomplete
 * one has no line end.
 */
export function adoptQueueFileSize(
  store: { readonly disk: Disk; readonly log: Logger; readonly rootDir: string },
  queues: ConsumeQueueTable,
  setBytes: number,
): void {
  const { disk, log, rootDir } = store
  const path = QUEUE_SIZE_FILE.pathIn(rootDir)
  const noted = readSavedFileSize(disk, path)
  if (noted === setBytes) return
  const fileBytes = queues.folders.adoptFileBytes()
  const text = 'existing queue files differ from mappedFileSizeConsumeQueue; keeping their size'
  if (fileBytes !== setBytes) log.warn({ fileBytes, setBytes }, text)
  if (fileBytes === noted) return
  try {
    saveFileSize(disk, path, fileBytes)
  } catch (error) {
    // The file is only a hint. If the disk is full, the next start checks the queues again.
    log.debug({ path, error: messageOf(error) }, 'could not save the size of queue files')
  }
}

function saveFileSize(disk: Disk, path: string, fileBytes: number): void {
  const file = disk.openSync(path, 'create')
  try {
    file.truncateSync(0)
    file.writeSync([Buffer.from(`${fileBytes}\n`)], 0)
  } finally {
    file.closeSync()
  }
}

function readSavedFileSize(disk: Disk, path: string): number | undefined {
  if (!disk.statSync(path)) return undefined
  const file = disk.openSync(path, 'read')
  try {
    const content = Buffer.alloc(20)
    const [, digits] = /^(\d+)\n$/.exec(content.toString('latin1', 0, file.readSync(content, 0))) ?? []
    return digits === undefined ? undefined : Number(digits)
  } finally {
    file.closeSync()
  }
}
