import assert from 'node:assert/strict'
import { EventEmitter } from 'node:events'
import { describe, it } from 'node:test'
import { VirtualClock } from '../base/host/simulated/virtual-clock.ts'
import { counter, gauge, type Metric, type Samples, SERIES_MAX, singleSample } from '../base/metric.ts'
import { WorkSlices } from '../base/work-slices.ts'
import { MetricsText } from './metrics-text.ts'
import { ScrapeResponses } from './scrape-responses.ts'

async function partsOf(clock: VirtualClock, metrics: readonly Metric<undefined>[]): Promise<string[]> {
  const text = new MetricsText(new WorkSlices(clock, 1000), { node_id: 'a' })
  const parts: string[] = []
  const read = async (): Promise<void> => {
    for await (const part of text.add(metrics, undefined)) parts.push(part)
  }
  await clock.advanceUntilSettled(read(), 0)
  return [...parts, text.takeRest()]
}

describe('MetricsText', () => {
  it("has Prometheus' format, escapes labels and adds up equal ones", async () => {
    const samples = [
      ...singleSample(1, { topic: 'a"\\\n' }),
      undefined,
      ...singleSample(2, { topic: 'b' }),
      ...singleSample(3, { topic: 'b' }),
    ]
    const metrics = [counter('in_total', 'In', ['topic'], () => samples), gauge('idle', 'Idle', [], () => [])]
    assert.deepEqual((await partsOf(new VirtualClock(0), metrics)).join('').split('\n'), [
      '# HELP in_total In',
      '# TYPE in_total counter',
      'in_total{topic="a\\"\\\\\\n",node_id="a"} 1',
      'in_total{topic="b",node_id="a"} 5',
      '',
      '# HELP idle Idle',
      '# TYPE idle gauge',
      'idle{node_id="a"} 0',
      '',
    ])
  })

  it('reads few samples per turn, returns small parts, and limits the series', async () => {
    const clock = new VirtualClock(0)
    let [inTurn, most] = [0, 0]
    function* samples(): Samples {
      for (let i = 0; ; i++) {
        if (inTurn++ === 0) clock.endOfTurn(() => (inTurn = 0))
        most = Math.max(most, inTurn)
        yield i % 2 === 0 ? undefined : { labels: { topic: `t${i}` }, value: i }
      }
    }
    const parts = await partsOf(clock, [gauge('many', 'Many', ['topic'], samples)])
    assert.equal(parts.join('').match(/^many\{/gm)?.length, SERIES_MAX)
    assert.ok(parts.every((part) => part.length < 33 * 1024))
    assert.equal(most, 1000)
  })
})

describe('Scrapers', () => {
  it('closes the oldest responses that are not read, and all at a stop', () => {
    const scrapers = new ScrapeResponses()
    const closed: number[] = []
    for (let id = 0; id < 8; id++) {
      const response = new EventEmitter()
      const destroy = (): void => {
        closed.push(id)
        response.emit('close')
      }
      scrapers.add(Object.assign(response, { writableNeedDrain: id > 0, destroy }))
    }
    assert.deepEqual(closed, [1, 2])
    scrapers.close()
    assert.deepEqual(closed, [1, 2, 0, 3, 4, 5, 6, 7])
  })
})
