import {
  asChange,
  asQuery,
  asTraffic,
  type RequestDeclarations,
} from '../../../../auth/requests/declaration.ts'
import { both, onCluster, onTopic } from '../../../../auth/requests/rights.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { copyFilterOf, hiddenCopyError } from '../../../../broker/topics/retries/copy-filter.ts'
import {
  decodeImportedOffsets,
  decodeProgressQueries,
  encodeCommittedRanges,
  encodeImportEntries,
  KAFKA_START_GROUP,
} from '../../../../protocol/body/import-bodies.ts'
import type { HandlersByCode, Response } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { recordsIn } from '../../../../protocol/message/record-scan.ts'
import { CommittedRecords } from '../../model/import/committed-records.ts'
import { ImportSearch } from '../../model/import/import-search.ts'
import { ImportedRecords } from '../../model/import/imported-records.ts'
import type { SenderPermissions } from '../guard/sender-permissions.ts'

export const importRequests = {
  // These need the cluster permission, because they concern all consumer groups.
  TERN_GET_COMMITTED_RANGES: asQuery(both(onCluster('Get'), onTopic('topic', 'Get')), {
    audit: 'lookups',
    atSlave: 'change',
  }),
  TERN_READ_COMMITTED: asQuery(both(onCluster('Get'), onTopic('topic', 'Sub')), {
    audit: 'reads',
    atSlave: 'change',
  }),
  TERN_BEGIN_IMPORT: asChange(onCluster('Update')),
  TERN_GET_IMPORT_PROGRESS: asQuery(onCluster('Get')),
  TERN_IMPORT_MESSAGES: asTraffic(onCluster('Update'), { atSlave: 'change', hasLargeBody: true }),
  TERN_IMPORT_DELAYS: asTraffic(onCluster('Update'), { atSlave: 'change', hasLargeBody: true }),
  TERN_IMPORT_OFFSETS: asTraffic(onCluster('Update'), { atSlave: 'change' }),
} satisfies RequestDeclarations

/** Requests of `ternmq import` to its source and its target (docs/reference/rocketmq.md#import). */
export function importHandlers(broker: Broker, senders: SenderPermissions): HandlersByCode {
  const records = new ImportedRecords(broker)
  const committed = new CommittedRecords(broker)
  return {
    [RequestCode.TERN_GET_COMMITTED_RANGES]: async (request) => ({
      body: encodeCommittedRanges(await committed.ranges(request.text('topic'))),
    }),
    [RequestCode.TERN_READ_COMMITTED]: async (request) => {
      const queue = { topic: request.text('topic'), queueId: request.integer('queueId') }
      const part = await committed.read(queue, request.integer('offset'), request.integer('maxNum'))
      const copies = copyFilterOf(broker.retryOwners, senders.callerOf(request), {
        topic: queue.topic,
        use: 'consume',
      })
      // Fail instead of skipping a hidden record, or the import would report a complete copy.
      if (copies)
        for (const record of recordsIn(part.records))
          if (copies.hides(record)) throw hiddenCopyError(queue.topic)
      return { ...numberFieldsResponse({ first: part.first, next: part.next }), body: part.records }
    },
    [RequestCode.TERN_BEGIN_IMPORT]: () => ({ extFields: { token: records.begin() } }),
    [RequestCode.TERN_GET_IMPORT_PROGRESS]: async ({ body }) => {
      const search = new ImportSearch(broker)
      const found = await search.mapUntilDeadline(decodeProgressQueries(body), (query) =>
        search.progress(query),
      )
      // Report the time of the log's first record, not of the segments, which keep only some of the older records.
      const oldestMs = await broker.store.search.storedMs(broker.store.log.minOffset)
      const logBeginMs = oldestMs ?? broker.host.clock.nowMs()
      return { ...numberFieldsResponse({ logBeginMs }), body: encodeImportEntries(found) }
    },
    [RequestCode.TERN_IMPORT_MESSAGES]: async (request) => {
      records.check(request.text('token'))
      const queue = {
        topic: request.text('topic'),
        queueId: request.integer('queueId'),
        source: request.text('source'),
        end: request.integer('end'),
        firstOwn: request.integer('firstOwn'),
        firstLeftOut: request.optionalInteger('firstLeftOut', undefined),
      }
      return numberFieldsResponse({ ...(await records.storeMessages(queue, request.body)) })
    },
    [RequestCode.TERN_IMPORT_DELAYS]: async (request) => {
      records.check(request.text('token'))
      return numberFieldsResponse({ ...(await records.storeDelays(request.body)) })
    },
    [RequestCode.TERN_IMPORT_OFFSETS]: async (request) => {
      records.check(request.text('token'))
      const search = new ImportSearch(broker)
      const outcomes = await search.mapUntilDeadline(decodeImportedOffsets(request.body), (entry) =>
        entry.group === KAFKA_START_GROUP ? search.moveStart(entry) : search.moveGroup(entry),
      )
      return { body: encodeImportEntries(outcomes.map((outcome) => ({ outcome }))) }
    },
  }
}

function numberFieldsResponse(fields: Readonly<Record<string, number | undefined>>): Response {
  const known = Object.entries(fields).filter(([, value]) => value !== undefined)
  return {
    extFields: Object.fromEntries(known.map(([name, value]) => [name, String(value)])),
  }
}
