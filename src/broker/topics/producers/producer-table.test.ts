import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { runToEnd } from '../../../base/steps.ts'
import { fastJsonBytes } from '../../../protocol/json/fastjson-writer.ts'
import { emptyLedger, ProducerLedger } from './producer-ledger.ts'
import { ProducerTable } from './producer-table.ts'

const QUEUE = { topic: 'orders', queueId: 3 }

/** Returns the lines of a queue with three snapshots, and the table's file after each line. */
function history(): { lines: string[]; files: string[] } {
  const [table, ledger] = [new ProducerTable(), new ProducerLedger(emptyLedger())]
  const [lines, files]: [string[], string[]] = [[], []]
  table.onChange = (line) => {
    lines.push(line)
    files.push(fileOf(table))
  }
  table.begin(QUEUE, 0, 0)
  for (let round = 0, offset = 0; round < 3; round++) {
    for (let count = 0; count < 100; count++) {
      const run = { producerId: offset, epoch: 1, sequence: 5, count: 1, restCount: 2, storedMs: offset }
      ledger.apply({ ...run, kind: 'transactional', offset: offset++ })
      if (count < 99) ledger.apply({ ...run, kind: 'abort', offset: offset++ })
    }
    ledger.forgetIdle(offset - 250)
    ledger.forgetBefore(offset - 300)
    table.put({ ...QUEUE, from: 0, next: offset, recordAt: 1, recordMs: 2, logEnd: 3, ...ledger.content() })
  }
  return { lines, files }
}

function fileOf(table: ProducerTable): string {
  return fastJsonBytes(table.content()).toString()
}

function replayed(lines: readonly string[], file?: string): string {
  const table = new ProducerTable()
  if (file) runToEnd(table.prepare(Buffer.from(file)))()
  for (const line of lines) table.replay(line)
  return fileOf(table)
}

describe('ProducerTable', () => {
  it('is restored from any of its files and a journal that begins before it', () => {
    const { files, lines } = history()
    assert.equal(replayed(lines), files.at(-1))
    for (const [index, file] of files.entries())
      for (let first = 0; first <= index + 1; first++)
        assert.equal(replayed(lines.slice(first), file), files.at(-1))
  })

  it('keeps the snapshot before a line that the journal has lost', () => {
    const { files, lines } = history()
    assert.equal(replayed(lines.toSpliced(2, 1)), files[1])
  })

  it('refuses a damaged file', () => {
    assert.throws(() => replayed([], '{"queues":["+orders 3 x"]}'), { kind: 'badBody' })
  })
})
