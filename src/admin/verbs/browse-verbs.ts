import { Failover } from '../cluster/failover.ts'
import { UnresponsiveBrokers } from '../groups/queue-reader.ts'
import { DecodedRows } from '../messages/decoded-rows.ts'
import { filterOf, filterOptions, windowOf, windowOptions } from '../messages/message-filter.ts'
import { exportedRow, listRowFormatter, messageTable, shortRow } from '../messages/message-text.ts'
import { PageCursor } from '../messages/page-cursor.ts'
import { type ScanOptions, TopicScan } from '../messages/topic-scan.ts'
import { flag, type InputOf, integer, oneOf, optionalInteger, required, text } from '../option.ts'
import { CsvWriter } from '../output/csv.ts'
import { countText } from '../output/rows.ts'
import { done, JsonOnly, type Row, type Verb, Verbatim, type VerbContext, verb } from '../verb.ts'

/** A page ends after scanning this many messages, or after this time, even if few of them match. */
const PAGE_SCAN_MAX = 20_000
const PAGE_MS_MAX = 2000

/** How many messages are scanned between two progress updates. */
const PROGRESS_COUNT = 256

const selectionOptions = {
  topic: required('topic', 'name of the topic'),
  ...filterOptions,
  broker: text('broker', 'only this broker'),
  queue: optionalInteger({ min: 0, max: 65_536 }, 'only this queue'),
  ...windowOptions,
  offset: optionalInteger({ min: 0, max: Number.MAX_SAFE_INTEGER }, 'start at this offset'),
}

const print = verb('message', 'print', {
  about: 'print messages of a topic, or of one queue',
  empty: 'No messages match.',
  options: {
    ...selectionOptions,
    max: integer(128, { min: 1, max: 1_000_000 }, 'maximum number of messages'),
  },
  positional: ['topic'],
  mqadmin: [
    {
      name: 'printMsg',
      flags: {
        't,topic': 'topic',
        's,subExpression': 'tags',
        'b,beginTimestamp': 'from',
        'e,endTimestamp': 'to',
        'c,charsetName': '',
        'd,printBody': '',
        'l,lmqParentTopic': '',
      },
    },
    {
      name: 'printMsgByQueue',
      flags: {
        't,topic': 'topic',
        'a,brokerName': 'broker',
        'i,queueId': 'queue',
        's,subExpression': 'tags',
        'b,beginTimestamp': 'from',
        'e,endTimestamp': 'to',
        'c,charsetName': '',
        'p,printMsg': '',
        'd,printBody': '',
        'f,calculateByTag': '',
      },
    },
    {
      name: 'consumeMessage',
      flags: {
        't,topic': 'topic',
        'b,brokerName': 'broker',
        'i,queueId': 'queue',
        'o,offset': 'offset',
        's,beginTimestamp': 'from',
        'e,endTimestamp': 'to',
        'c,MessageNumber': 'max',
        'g,consumerGroup': '',
      },
    },
  ],
  async run(context, input) {
    const isWanted = filterOf(context.dialects, input)
    const scan = await TopicScan.open(context, scanOrderOf(context, input, 'queues'))
    const rows: Row[] = []
    const rowOf = listRowFormatter(context)
    const decoded = new DecodedRows(context)
    while (rows.length < input.max) {
      const found = await scan.next()
      if (!found) break
      if (isWanted(found.message)) rows.push(await decoded.ofTopic(rowOf(found), found.message))
    }
    return messageTable(rows)
  },
})

const browse = verb('message', 'browse', {
  about: 'show the messages of a topic page by page, the newest first',
  empty: 'No messages match.',
  options: {
    ...selectionOptions,
    oldestFirst: flag('begin with the oldest messages, as with --offset'),
    max: integer(50, { min: 1, max: 1000 }, 'messages per page'),
    cursor: text('cursor', 'continue after the page that has this cursor'),
  },
  positional: ['topic'],
  api: { changes: false, rows: 'BrowsedMessage', record: 'Page' },
  mcp: {
    about:
      'Reads the messages of a topic, newest first, without changing any group. Filters by time, tag, SQL92 or text. A page can be short or empty although more messages match: continue while there is a cursor.',
    paging: 'cursor',
  },
  async run(context, input) {
    const { clock, warn } = context
    const isWanted = filterOf(context.dialects, input)
    const order = input.oldestFirst || input.offset !== undefined ? 'oldest' : 'newest'
    const cursor = new PageCursor(`${order} ${input.topic}`, input.cursor)
    const scan = await TopicScan.open(context, {
      ...scanOrderOf(context, input, order),
      positionOf: (queue) => cursor.get(queue) ?? input.offset,
      silent: new UnresponsiveBrokers(warn),
    })
    const rows: Row[] = []
    const decoded = new DecodedRows(context)
    const endMs = clock.monoMs() + PAGE_MS_MAX
    for (let found = await scan.next(); found; found = await scan.next()) {
      if (isWanted(found.message)) rows.push(await decoded.ofTopic(shortRow(found, context), found.message))
      if (rows.length === input.max || scan.count === PAGE_SCAN_MAX || clock.monoMs() > endMs) break
    }
    const scanned = scan.count
    if (!(await scan.hasMore())) return { ...messageTable(rows), record: { scanned } }
    for (const [queue, offset] of scan.positions) cursor.set(queue, offset)
    const next = cursor.text
    const last = rows.pop()
    return {
      ...messageTable(last ? [...rows, { ...last, cursor: new JsonOnly(next) }] : []),
      empty: `None of ${countText(scanned, 'message')} matches.`,
      note: `For the next page, add --cursor ${next}`,
      record: { cursor: next, scanned },
    }
  },
})

const exportAll = verb('message', 'export', {
  about: 'print all matching messages of a topic as NDJSON or CSV, the oldest first',
  options: {
    ...selectionOptions,
    max: optionalInteger({ min: 1, max: Number.MAX_SAFE_INTEGER }, 'maximum number of messages'),
    format: oneOf(
      'ndjson',
      ['ndjson', 'csv'],
      'ndjson is exact, and `message send` reads it. csv is for spreadsheets',
    ),
  },
  positional: ['topic'],
  api: { changes: false, rows: 'Message', record: 'MessageCount', without: ['format'] },
  async run(context, input) {
    const isWanted = filterOf(context.dialects, input)
    const failover = new Failover(context)
    const scan = await TopicScan.open(context, { ...scanOrderOf(context, input, 'oldest'), failover })
    const csv = input.format === 'csv' && !context.isJson ? new CsvWriter() : undefined
    let messages = 0
    for (let found = await scan.next(); found; found = await scan.next()) {
      if (scan.count % PROGRESS_COUNT === 0) context.progress(scan.count, scan.total, 'messages')
      if (!isWanted(found.message)) continue
      const row = exportedRow(found, context)
      context.print(row, csv && new Verbatim(csv.line(row)))
      await context.whenRead?.()
      if (++messages === input.max) break
    }
    if (messages === 0) context.notify('No messages match.')
    const failure = context.signal.aborted ? 'The export was interrupted, so it is not complete.' : undefined
    return { ...done('', { messages, scanned: scan.count }), failure }
  },
})

/** The commands that print, browse and export the messages of a topic. */
export const browseVerbs: readonly Verb[] = [print, browse, exportAll]

function scanOrderOf(
  { clock }: VerbContext,
  input: InputOf<typeof selectionOptions>,
  order: ScanOptions['order'],
): ScanOptions {
  const { topic, broker, queue, offset } = input
  return { topic, order, broker, queue, ...windowOf(input, clock.nowMs()), positionOf: () => offset }
}
