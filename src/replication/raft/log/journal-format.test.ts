import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { runToEnd } from '../../../base/steps.ts'
import type { EngineEntry } from '../engine/engine.ts'
import {
  beginningRecords,
  cutRecord,
  decodeJournal,
  entryRecord,
  type JournalContent,
  markRecord,
  type NodeState,
  stateRecord,
} from './journal-format.ts'
import type { Snapshot } from './snapshot.ts'

const state: NodeState = {
  ...{ groupId: 'g', name: 'n0', node: 0xffff_fffe, term: 2, vote: 7 },
  ...{ positionMin: { index: 3, term: 1 }, isInDoubt: true, unsyncedBoot: 'boot' },
}
const snapshot: Snapshot = {
  ...{ index: 10, term: 2, logEnd: 2 ** 40, tables: Buffer.from('tables') },
  roster: {
    seats: [{ name: 'n0', node: 0xffff_fffe, address: 'a:1', isVoter: true }],
    votersAwaited: 2,
    removed: [9],
  },
}

function entry(index: number, term = 2, change?: EngineEntry['change']): EngineEntry {
  return { index, term, change, data: Buffer.from(`entry ${index}`) }
}

const beginning = Buffer.concat(beginningRecords(state, snapshot, [entry(11)]))

/** A record, or `durable` and `applied` of a mark that follows the sync of all records before it. */
type Step = Buffer | readonly [durable: number, applied: number]

/** @returns the journal, and where each step begins */
function journalOf(...steps: readonly Step[]): { bytes: Buffer; starts: number[] } {
  let bytes = beginning
  const starts: number[] = []
  for (const step of steps) {
    starts.push(bytes.length)
    bytes = Buffer.concat([bytes, Buffer.isBuffer(step) ? step : markRecord(step[0], step[1], bytes.length)])
  }
  return { bytes, starts }
}

/** Whether the loss is noticed, for each damaged byte of a step. */
function lossesOf(step: number, ...steps: readonly Step[]): Set<boolean | undefined> {
  const { bytes, starts } = journalOf(...steps)
  const results = new Set<boolean | undefined>()
  for (let at = starts[step] ?? 0; at < (starts[step + 1] ?? 0); at++)
    results.add(decoded(flipped(bytes, at))?.hasLost)
  return results
}

function decoded(bytes: Buffer): JournalContent | undefined {
  return runToEnd(decodeJournal(bytes))
}

function flipped(bytes: Buffer, at: number): Buffer {
  const copy = Buffer.from(bytes)
  copy.writeUInt8(copy.readUInt8(at) ^ 0x81, at)
  return copy
}

describe('the journal of a Raft log', () => {
  it('returns the last state, the entries of each kind and the last mark', () => {
    const kinds = ['addLearner', 'addVoter', 'remove'] as const
    const entries = kinds.map((kind, index) => entry(12 + index, 2 ** 33, { kind, node: 0xffff_fffd }))
    const later = { ...state, term: 3, unsyncedBoot: undefined }
    const { bytes } = journalOf(...entries.map(entryRecord), [12, 11], stateRecord(later), [14, 13])
    const expected = {
      state: later,
      snapshot,
      entries: [entry(11), ...entries],
      durable: 14,
      applied: 13,
      hasLost: false,
    }
    assert.deepEqual(decoded(bytes), expected)
    assert.equal(decoded(beginning)?.applied, snapshot.index)
  })

  it('forgets removed entries, and that they were durable', () => {
    const { bytes } = journalOf(
      entryRecord(entry(12)),
      entryRecord(entry(13)),
      [13, 11],
      cutRecord(11),
      entryRecord(entry(12, 3)),
    )
    const { durable, entries } = decoded(bytes) ?? assert.fail()
    assert.deepEqual([durable, entries], [11, [entry(11), entry(12, 3)]])
  })

  it('has its whole records if it is cut at any byte, also before zeros [sweep]', () => {
    const { bytes, starts } = journalOf(entryRecord(entry(12)), [12, 11], entryRecord(entry(13)))
    for (let end = 0; end <= bytes.length; end++)
      for (const zeros of [0, 100]) {
        const read = decoded(Buffer.concat([bytes.subarray(0, end), Buffer.alloc(zeros)]))
        const count = 1 + Number(end >= (starts[1] ?? 0)) + Number(end === bytes.length)
        const expected = end < beginning.length ? undefined : [count, false]
        assert.deepEqual(read && [read.entries.length, read.hasLost], expected, `${end} bytes`)
      }
  })

  it('is unusable if any byte of its beginning is damaged', () => {
    for (let at = 0; at < beginning.length; at++) assert.equal(decoded(flipped(beginning, at)), undefined)
  })

  it('checks a large snapshot and many entries in steps', () => {
    const large = { ...snapshot, tables: Buffer.alloc(2 ** 20, 'tables') }
    const entries = Array.from({ length: 1024 }, (_, index) => entry(11 + index))
    const bytes = Buffer.concat(beginningRecords(state, large, entries))
    assert.ok([...decodeJournal(bytes)].length >= 8)
    assert.deepEqual([decoded(bytes)?.snapshot, decoded(bytes)?.entries], [large, entries])
    assert.equal(decoded(flipped(bytes, 2 ** 20)), undefined)
    assert.equal(decoded(bytes.subarray(0, 2 ** 20)), undefined)
  })

  it('notices that a durable entry is damaged', () => {
    assert.deepEqual(lossesOf(0, entryRecord(entry(12)), entryRecord(entry(13)), [13, 11]), new Set([true]))
  })

  it('notices that the removal of entries is damaged', () => {
    const steps: Step[] = [entryRecord(entry(12)), cutRecord(11), entryRecord(entry(12, 3)), [12, 11]]
    assert.deepEqual(lossesOf(1, ...steps), new Set([true]))
  })

  it('has lost nothing if a record before a mark was not synced yet', () => {
    assert.deepEqual(
      lossesOf(0, entryRecord(entry(12)), markRecord(11, 11, beginning.length)),
      new Set([false]),
    )
  })

  it('notices that a vote is damaged', () => {
    assert.deepEqual(lossesOf(0, stateRecord({ ...state, term: 3 }), [11, 11]), new Set([true]))
  })
})
