import { MqError } from '../../base/errors.ts'
import { jsonLine } from '../../base/saved-state.ts'
import { crc32Of } from '../../protocol/bytes/crc32.ts'
import { JsonFields } from '../../protocol/json/json-fields.ts'
import { readSortedRange } from '../../store/commit-log/damage-file.ts'
import { PAGE_KINDS, type RecordPage, type RecordSource } from '../../store/copy/record-source.ts'
import type { ReplicaCalls } from '../calls/replica-calls.ts'

/** Maximum record bytes per response. A page with a large record takes several calls. */
const PIECE_BYTES = 2 * 1024 * 1024

/** Registers the handlers with which replicas read this store's records. Responses are JSON, then any record bytes. */
export function serveRecords(
  calls: Pick<ReplicaCalls, 'serve'>,
  sourceFor: (peer: string) => RecordSource,
): void {
  calls.serve('storeState', async (_, peer) => jsonLine(await sourceFor(peer).state()))
  calls.serve('queueList', async (request, peer) =>
    jsonLine(await sourceFor(peer).list(fieldsOf(request).text('after'))),
  )
  calls.serve('queueRecords', async (request, peer) => {
    const fields = fieldsOf(request)
    const { records, ...page } = await sourceFor(peer).read(readSortedRange(fields))
    const at = fields.integer('at')
    const head = jsonLine({ ...page, bytes: records.length, crc: crc32Of(records) })
    return Buffer.concat([head, records.subarray(at, at + PIECE_BYTES)])
  })
}

/** Returns a `RecordSource` that reads from another replica. */
export function remoteRecords(calls: Pick<ReplicaCalls, 'call'>, peer: string): RecordSource {
  const ask = (name: string, request: object): Promise<Buffer> => calls.call(peer, name, jsonLine(request))
  return {
    state: async () => {
      const fields = fieldsOf(await ask('storeState', {}))
      return {
        logStart: fields.integer('logStart'),
        confirmedEnd: fields.integer('confirmedEnd'),
        expiredEnd: fields.integer('expiredEnd'),
        lacksSorted: fields.flag('lacksSorted'),
        carriedFrom: fields.optionalInteger('carriedFrom'),
        isMaster: fields.flag('isMaster'),
      }
    },
    list: async (after) => {
      const fields = fieldsOf(await ask('queueList', { after }))
      return {
        queues: fields.objects('queues', readSortedRange),
        confirmedEnd: fields.integer('confirmedEnd'),
        next: fields.optionalText('next'),
      }
    },
    read: ({ topic, queueId, from, end }) =>
      readPage((at) => ask('queueRecords', { topic, queueId, from, end, at })),
  }
}

async function readPage(pieceAt: (at: number) => Promise<Buffer>): Promise<RecordPage> {
  const pieces: Buffer[] = []
  for (let at = 0; ; ) {
    const content = await pieceAt(at)
    const headEnd = content.indexOf('\n') + 1
    const fields = fieldsOf(content.subarray(0, headEnd))
    pieces.push(content.subarray(headEnd))
    at += content.length - headEnd
    if (at < fields.integer('bytes') && content.length > headEnd) continue
    const records = Buffer.concat(pieces)
    if (crc32Of(records) !== fields.integer('crc'))
      throw new MqError('badBody', 'the records of another replica have changed on their way')
    return {
      kind: fields.word('kind', PAGE_KINDS),
      next: fields.integer('next'),
      version: fields.text('version'),
      records,
    }
  }
}

function fieldsOf(content: Buffer): JsonFields {
  return JsonFields.ofBody(content, 'call for the records of queues')
}
