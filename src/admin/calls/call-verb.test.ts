import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import type { Client } from '../../client/index.ts'
import { apiVerbs, loadModuleTools } from '../../server/offers.ts'
import { offerNamed } from '../../server/test-kit/test-requests.ts'
import { record, type Verb } from '../verb.ts'
import { callOf } from './call.ts'
import { type CallResult, callVerb } from './call-verb.ts'

/** Calls an offered verb that does something else. */
function callWith(
  words: string,
  options: Readonly<Record<string, unknown>>,
  run: Verb['run'],
): Promise<CallResult> {
  const offer = offerNamed(words)
  assert(offer, words)
  return callVerb(callOf({ ...offer, verb: { ...offer.verb, run } }, options), {
    ...{
      client: {} as Client,
      user: undefined,
      dialects: [],
      modules: loadModuleTools,
      clock: new VirtualClock(0),
    },
    signal: new AbortController().signal,
    reach: async () => undefined,
  })
}

describe('callVerb', () => {
  it('collects 10,000 rows, and then stops a read, but neither a preview nor a change', async () => {
    const printMany: Verb['run'] = async ({ print, signal }) => {
      let count = 0
      for (; count < 12_000 && !signal.aborted; count++) print({ count })
      return record({ count })
    }
    for (const [words, options, count] of [
      ['message export', { topic: 't' }, 10_001],
      ['dlq redrive', { group: 'g', preview: true }, 12_000],
      ['dlq redrive', { group: 'g' }, 12_000],
    ] as const) {
      const { record, rows, warnings } = await callWith(words, options, printMany)
      assert.deepEqual([record?.count, rows?.length, warnings.length], [count, 10_000, 1])
    }
  })

  it('reads the state before a change with a verb that only reads', () => {
    const declared = apiVerbs.filter(({ verb }) => verb.api?.present)
    assert.equal(declared.length, 16)
    for (const { changes, present, words } of declared)
      assert.deepEqual([changes, present?.offer.changes], [true, false], words)
  })

  it('gives a verb no files', async () => {
    const read: Verb['run'] = async ({ readFile }) => record({ path: readFile('topics.json').path })
    await assert.rejects(callWith('topic list', {}, read), { kind: 'noPermission' })
  })
})
