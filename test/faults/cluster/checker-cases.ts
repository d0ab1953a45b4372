import assert from 'node:assert/strict'
import type { Lab } from '../lab.ts'
import { verdictsOf } from './checker.ts'
import type { Operation } from './operations.ts'

/**
 * Histories by verdict. A step is `KIND VALUE`, and begins after the end of the one before it. With `?` it has no
 * result; with `&` it runs at the same time as the one before it.
 */
const cases: Readonly<Record<string, readonly (readonly [Operation['model'], string, string])[]>> = {
  Ok: [
    ['queue', 'concurrent-sends', 'append 1, append 0 &, read 2'],
    ['queue', 'late-send', 'append 1 ?, append 0, read 1, read 2'],
    ['offset', 'late-commit', 'write 1 ?, write 2, read 2, read 1'],
    ['topic', 'failed-change', 'write 1, write 2 ?, read 1'],
    ['lock', 'passed-on', 'lock 1, denied 2, unlock 2, lock 1, unlock 1 ?, lock 2'],
  ],
  Illegal: [
    ['queue', 'lost-message', 'append 0, append 1, read 1'],
    ['queue', 'offset-used-twice', 'append 0, append 0 &'],
    ['queue', 'out-of-order', 'append 1, append 0'],
    ['queue', 'uncommitted-read', 'append 0 ?, read 1, read 0'],
    ['offset', 'backwards', 'write 1, write 2, read 1'],
    ['offset', 'uncommitted-read', 'write 1, write 2 ?, read 2, read 1'],
    ['topic', 'stale-read', 'write 1, read 0'],
    ['lock', 'two-holders', 'lock 1, lock 2'],
    ['lock', 'lost-unlock', 'lock 1, unlock 1, denied 2'],
  ],
}

/** Tests the checker itself. */
export function checkerCases(lab: Lab): Promise<void> {
  return lab.check('accepts correct histories and rejects wrong ones', async () => {
    const all = Object.entries(cases).flatMap(([verdict, list]) =>
      list.map((each) => [verdict, ...each] as const),
    )
    const operations = all.flatMap(([, model, key, steps]) =>
      steps.split(', ').map((step, index): Operation => {
        const [kind, value, mark] = step.split(' ')
        const callUs = 10 * (mark === '&' ? index - 1 : index)
        const returnUs = mark === '?' ? undefined : callUs + 5
        return { model, key, kind: kind as Operation['kind'], value: Number(value), callUs, returnUs }
      }),
    )
    const expected = all.map(([verdict, model, key]) => `${verdict} ${model} ${key}`).sort()
    assert.deepEqual(await verdictsOf(lab, operations), expected)
    return `${all.length} histories`
  })
}
