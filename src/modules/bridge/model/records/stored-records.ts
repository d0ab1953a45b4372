// Reads raw topic records, to copy them or to compare them.

import type { MessageContent } from '../../../../broker/send/record-sender.ts'
import type { QueueView } from '../../../../broker/topics/view/queue-view.ts'
import { crcPropertyAt } from '../../../../protocol/message/record-draft.ts'
import type { RecordScan } from '../../../../protocol/message/record-scan.ts'
import type { BridgeParts } from '../types/bridge-parts.ts'

/** Reads a queue's next records into a new buffer. */
export async function readRecordsFrom(
  { log, views: { ranges } }: BridgeParts,
  view: QueueView,
  from: number,
): Promise<{ readonly records: Buffer; readonly next: number }> {
  let next = Math.max(from, view.start)
  if (next > from)
    log.warn(
      { topic: view.queue.topic, count: next - from },
      'a topic has deleted messages before they were copied',
    )
  while (next < view.end) {
    const loading = ranges.read(view, { from: next, bytesMax: Number.POSITIVE_INFINITY })
    next = Math.max(ranges.next, next)
    if (!loading) return { records: Buffer.from(ranges.buffer.subarray(0, ranges.bytes)), next }
    await loading
  }
  return { records: Buffer.alloc(0), next }
}

export function contentIn({
  bodyAt,
  bodyEnd,
  buffer,
  propertiesAt,
  propertiesEnd,
}: RecordScan): MessageContent {
  const properties = buffer.subarray(propertiesAt, crcPropertyAt(buffer, propertiesAt, propertiesEnd))
  return { body: buffer, bodyAt, bodyEnd, properties, propertiesEnd: properties.length, mayHaveKeys: true }
}
