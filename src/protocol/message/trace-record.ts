/** Separator between the fields of a trace record, and end of a record. */
const FIELD_SEPARATOR = '\u0001'
const RECORD_END = '\u0002'

/** Message types with their numbers in a trace record (MessageType). */
const messageTypes = { normal: 0, half: 1, commit: 2, delay: 3, order: 4 } as const

/** Trace of a sent message. */
export interface PublishTrace {
  readonly kind: 'Pub'
  readonly timeMs: number
  readonly region: string
  readonly group: string
  readonly topic: string
  readonly messageId: string
  readonly tags: string
  readonly keys: string
  readonly storeHost: string
  readonly bodyBytes: number
  readonly costMs: number
  readonly messageType: keyof typeof messageTypes
  readonly offsetMessageId: string
  readonly isSuccess: boolean
}

/** Trace of a message before its listener is called. */
export interface ConsumeStartTrace {
  readonly kind: 'SubBefore'
  readonly timeMs: number
  readonly region: string
  readonly group: string
  /** An id that links the trace records written before and after one listener call. */
  readonly requestId: string
  readonly messageId: string
  readonly retryTimes: number
  readonly keys: string
}

/** Trace of a message after its listener has returned. */
export interface ConsumeEndTrace {
  readonly kind: 'SubAfter'
  readonly requestId: string
  readonly messageId: string
  readonly costMs: number
  readonly isSuccess: boolean
  readonly keys: string
  /** ConsumeReturnType: 0 success, 1 timeout, 2 exception, 3 null, 4 failed. */
  readonly contextCode: number
  readonly timeMs: number
  readonly group: string
}

export type TraceRecord = PublishTrace | ConsumeStartTrace | ConsumeEndTrace

/** Encodes a record of RocketMQ's message trace (docs/protocol/semantics.md#message-trace, TraceDataEncoder). */
export function encodeTraceRecord(record: TraceRecord): string {
  return fieldsOf(record).join(FIELD_SEPARATOR) + RECORD_END
}

/** Decodes the body of a trace message. Ignores records that are truncated or of an unknown type. */
export function decodeTraceRecords(body: string): TraceRecord[] {
  return traceLinesOf(body).map(({ record }) => record)
}

/** A trace record together with its original text, which differs between clients. */
export interface TraceLine {
  readonly record: TraceRecord
  readonly text: string
}

/** Decodes only those records of a trace message whose text contains `part`. */
export function traceLinesOf(body: string, part = ''): TraceLine[] {
  return body.split(RECORD_END).flatMap((text) => {
    const record = text.includes(part) && recordOf(text.split(FIELD_SEPARATOR))
    return record ? [{ record, text: text + RECORD_END }] : []
  })
}

/** Returns the topic of each trace record in a body. Undefined if one has no topic, as consumer records do. */
export function tracedTopicsOf(body: string): string[] | undefined {
  const records = body.split(RECORD_END).filter((text) => text !== '')
  const topics = records.flatMap((text) => {
    const [kind, , , , topic] = text.split(FIELD_SEPARATOR, 5)
    return topic && (kind === 'Pub' || kind === 'EndTransaction' || kind === 'Recall') ? [topic] : []
  })
  return topics.length === records.length ? topics : undefined
}

function recordOf([kind, ...fields]: readonly string[]): TraceRecord | undefined {
  const [a = '', b = '', c = '', d = '', e = '', f = '', g = '', h = ''] = fields
  if (kind === 'Pub' && fields.length >= 12) {
    const messageType = Object.entries(messageTypes).find(([, number]) => String(number) === fields[10])?.[0]
    return {
      kind,
      timeMs: Number(a),
      region: b,
      group: c,
      topic: d,
      messageId: e,
      tags: f,
      keys: g,
      storeHost: h,
      bodyBytes: Number(fields[8]),
      costMs: Number(fields[9]),
      offsetMessageId: fields[11] ?? '',
      messageType: isMessageType(messageType) ? messageType : 'normal',
      // Clients before 4.5 omit this field, which then counts as success.
      isSuccess: fields[12] !== 'false',
    }
  }
  if (kind === 'SubBefore' && fields.length >= 7)
    return {
      kind,
      timeMs: Number(a),
      region: b,
      group: c,
      requestId: d,
      messageId: e,
      retryTimes: Number(f),
      keys: g,
    }
  if (kind === 'SubAfter' && fields.length >= 5) {
    const when = { timeMs: Number(g || 0), group: h }
    return {
      kind,
      requestId: a,
      messageId: b,
      costMs: Number(c),
      isSuccess: d === 'true',
      keys: e,
      contextCode: Number(f || 0),
      ...when,
    }
  }
  return undefined
}

function isMessageType(name: string | undefined): name is keyof typeof messageTypes {
  return name !== undefined && name in messageTypes
}

function fieldsOf(record: TraceRecord): (string | number | boolean)[] {
  switch (record.kind) {
    case 'Pub':
      return [
        ...[record.kind, record.timeMs, record.region, record.group, record.topic, record.messageId],
        ...[record.tags, record.keys, record.storeHost, record.bodyBytes, record.costMs],
        ...[messageTypes[record.messageType], record.offsetMessageId, record.isSuccess],
      ]
    case 'SubBefore':
      return [
        ...[record.kind, record.timeMs, record.region, record.group, record.requestId, record.messageId],
        ...[record.retryTimes, record.keys],
      ]
    case 'SubAfter':
      return [
        ...[record.kind, record.requestId, record.messageId, record.costMs, record.isSuccess, record.keys],
        ...[record.contextCode, record.timeMs, record.group],
      ]
  }
}
