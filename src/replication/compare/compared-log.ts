import { JsonFields } from '../../protocol/json/json-fields.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { ReplicaCalls } from '../calls/replica-calls.ts'
import { type RecordChecksum, recordChecksumsIn, type Span } from './record-checksums.ts'

/** The longest log spans that one call can compare: record by record, and by digest. */
export const RECORD_SPAN_BYTES_MAX = 32 * 1024
export const DIGEST_BYTES_MAX = 1024 * 1024 * 1024

/** The confirmed part of a local or remote commit log. Methods reject with disk and network errors. */
export interface ComparedLog {
  span(): Promise<Span>
  /** Returns a log span's checksum. If it has none yet: the first range without checksums, or undefined. */
  digest(span: Span): Promise<number | Span | undefined>
  marks(span: Span): Promise<readonly RecordChecksum[]>
}

export function localLog(store: MessageStore): ComparedLog {
  const { checksums, log } = store
  const has = ({ end, from }: Span, bytesMax: number): boolean =>
    store.isOpen &&
    log.minOffset <= from &&
    from < end &&
    end <= Math.min(store.confirmedEnd, from + bytesMax)
  return {
    span: async () => ({ from: log.minOffset, end: log.files.isEmpty ? log.minOffset : store.confirmedEnd }),
    digest: async (span) => (has(span, DIGEST_BYTES_MAX) ? checksums.digest(span.from, span.end) : undefined),
    marks: async (span) => (has(span, RECORD_SPAN_BYTES_MAX) ? recordChecksumsIn(store, span) : []),
  }
}

export function remoteLog(calls: Pick<ReplicaCalls, 'call'>, peer: string): ComparedLog {
  const ask = async (name: string, request: object): Promise<JsonFields> =>
    fieldsOf(await calls.call(peer, name, jsonOf(request)))
  return {
    span: async () => readSpan(await ask('logSpan', {})),
    digest: async (span) => {
      const fields = await ask('logDigest', span)
      if (fields.has('digest')) return fields.integer('digest')
      return fields.has('from') ? readSpan(fields) : undefined
    },
    marks: async (span) =>
      (await ask('logMarks', span)).objects('marks', (each) => ({
        crc: each.integer('crc'),
        ...readSpan(each),
      })),
  }
}

/** Registers the handlers that let other replicas compare their log with this one. */
export function serveLog(calls: Pick<ReplicaCalls, 'serve'>, log: ComparedLog): void {
  calls.serve('logSpan', async () => jsonOf(await log.span()))
  calls.serve('logDigest', async (request) => {
    const digest = await log.digest(readSpan(fieldsOf(request)))
    return jsonOf(typeof digest === 'object' ? digest : { digest })
  })
  calls.serve('logMarks', async (request) => jsonOf({ marks: await log.marks(readSpan(fieldsOf(request))) }))
}

function readSpan(fields: JsonFields): Span {
  return { from: fields.integer('from'), end: fields.integer('end') }
}

/** Parses the JSON body of a replica call. */
export function fieldsOf(content: Buffer): JsonFields {
  return JsonFields.ofBody(content, 'comparison of logs')
}

/** Encodes the JSON body of a replica call. */
export function jsonOf(value: object): Buffer {
  return Buffer.from(JSON.stringify(value))
}
