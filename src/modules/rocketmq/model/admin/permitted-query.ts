import { MqError } from '../../../../base/errors.ts'
import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../../../base/work-slices.ts'
import type { MessageQuery } from '../../../../broker/admin/message-query.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { isHiddenCopy } from '../../../../broker/topics/retries/copy-filter.ts'
import type { CopyRights, ReadPermit } from '../../../../broker/topics/view/read-permit.ts'
import { decompressBody } from '../../../../protocol/message/message-body.ts'
import { decodeMessage, encodeMessage, type MessageExt } from '../../../../protocol/message/message-codec.ts'
import { PropertyName, propertiesText } from '../../../../protocol/message/message-properties.ts'
import { type TraceLine, traceLinesOf } from '../../../../protocol/message/trace-record.ts'
import { hasCopies } from '../../../../protocol/model/copy-topics.ts'
import { SystemTopic } from '../../../../protocol/model/names.ts'

/** Trace messages with larger bodies stay hidden. This bounds a search's work and its response size. */
const TRACE_BYTES_MAX = 192 * 1024

/**
 * Like `MessageQuery.byKey`, but omits copies of messages that the user may not read. A trace message covers many
 * messages, so a hidden one is reduced to the permitted trace records with the key.
 */
export async function permittedByKey(
  { host, messages, retryOwners }: Broker,
  permit: ReadPermit,
  query: Parameters<MessageQuery['byKey']>[0],
): Promise<Buffer[]> {
  const isHidden = (record: Buffer): boolean => isHiddenCopy(retryOwners, permit, record)
  const rights = query.topic === SystemTopic.TRACE ? permit.copyRights('lookUp') : undefined
  if (!rights?.hasDeny) return messages.byKey({ ...query, isHidden })
  const slices = new WorkSlices(host.clock)
  const traces: { bytes: Buffer; message: MessageExt; lines: TraceLine[] }[] = []
  for (const bytes of await messages.byKey(query)) {
    if (slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
    const message = decodeMessage(bytes)
    traces.push({ bytes, message, lines: traceLinesWithKey(query.key, message) })
  }
  const isShownById = visibilityById(
    traces.flatMap(({ lines }) => lines),
    rights,
  )
  const propertiesBytes = Buffer.from(propertiesText(new Map([[PropertyName.KEYS, query.key]])))
  return traces.flatMap(({ bytes, lines, message }) => {
    if (!isHidden(bytes)) return [bytes]
    const shown = lines.filter(({ record }) => isShownById.get(record.messageId))
    const body = Buffer.from(shown.map(({ text }) => text).join(''))
    return shown.length > 0 ? [encodeMessage({ ...message, sysFlag: 0, body, propertiesBytes })] : []
  })
}

/** Decides per message id whether its traces may be shown. Only the producer's trace record names the topic. */
function visibilityById(lines: readonly TraceLine[], rights: CopyRights): Map<string, boolean> {
  const isShownById = new Map<string, boolean>()
  for (const { record } of lines)
    if (record.kind === 'Pub' && !hasCopies(record.topic) && isShownById.get(record.messageId) !== false)
      isShownById.set(record.messageId, !rights.isDenied(record.topic))
  return isShownById
}

/** Returns the trace lines that mention a key. Empty if the body cannot be read. */
function traceLinesWithKey(key: string, { body, sysFlag }: MessageExt): TraceLine[] {
  if (body.length > TRACE_BYTES_MAX) return []
  try {
    return traceLinesOf(String(decompressBody(body, sysFlag, TRACE_BYTES_MAX)), key).filter(
      ({ record }) => record.messageId === key || record.keys.split(' ').includes(key),
    )
  } catch (error) {
    if (error instanceof MqError) return []
    throw error
  }
}
