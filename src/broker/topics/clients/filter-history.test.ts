import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FilterHistory } from './filter-history.ts'

const tags = (subString: string) => ({ expressionType: 'TAG', subString })

describe('FilterHistory', () => {
  it('knows up to where each queue was read with an earlier filter', () => {
    const history = new FilterHistory()
    history.recordFilter(tags('A'), [])
    history.recordFilter({ expressionType: '', subString: 'A' }, [1, 1])
    assert.equal(history.earlierAt(0, 0), undefined, 'the same filter is no change')
    history.recordFilter(tags('B'), [5, 2])
    history.recordFilter(tags('C'), [7, 2])
    const textsOf = (queueId: number, ...offsets: number[]) =>
      offsets.map((offset) => (history.earlierAt(queueId, offset) as { subString: string })?.subString)
    assert.deepEqual(textsOf(0, 4, 5, 6, 7), ['A', 'B', 'B', undefined])
    assert.deepEqual(textsOf(1, 1, 2), ['A', undefined])
    history.offsetRewound(0, 3)
    assert.deepEqual(textsOf(0, 2, 3, 6), ['A', undefined, undefined])
  })

  it('says that it has forgotten the oldest filters', () => {
    const history = new FilterHistory()
    for (let offset = 0; offset <= 100; offset++) history.recordFilter(tags(`tag${offset}`), [offset])
    assert.deepEqual(
      [0, 95, 96].map((offset) => history.earlierAt(0, offset)),
      ['forgotten', 'forgotten', tags('tag96')],
    )
  })
})
