import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { testHost } from '../../../../broker/test-kit/broker-fixture.ts'
import { nextMapping } from '../../../../broker/topics/static/mapping-rules.ts'
import { QueueMappings } from '../../../../broker/topics/static/queue-mappings.ts'
import { prettyFastJsonBytes } from '../../../../protocol/json/fastjson-writer.ts'
import { type MappingItem, type QueueMapping, UNDECIDED } from '../../../../protocol/model/queue-mapping.ts'
import { topicConfig } from '../../../../protocol/model/topic-config.ts'
import { ModuleFixture } from '../../../test-kit/module-fixture.ts'
import { TopicAdmin } from '../admin/topic-admin.ts'
import { LogicalOffsets, type OtherBrokers } from './logical-offsets.ts'
import { MappingCleaner } from './mapping-cleaner.ts'
import { ownSegments } from './segment-store.ts'

const topic = 'orders'
const DAY_MS = 24 * 3_600_000

function segment(gen: number, bname: string, logicOffset: number, queueId = 0): MappingItem {
  const reserved = { endOffset: UNDECIDED, timeOfStart: UNDECIDED, timeOfEnd: UNDECIDED }
  return { gen, bname, queueId, logicOffset, startOffset: 0, ...reserved }
}

function mappingOf(epoch: number, ...queues: MappingItem[][]): QueueMapping {
  const hostedQueues = new Map(queues.entries())
  return { topic, scope: '__global__', totalQueues: 2, bname: 'broker-a', epoch, dirty: false, hostedQueues }
}

const [onA, toB, onB] = [
  segment(0, 'broker-a', 0),
  segment(1, 'broker-b', -1),
  segment(1, 'broker-b', 10_000),
]

describe('nextMapping', () => {
  it('keeps what the broker knows better than the tool', () => {
    const known = mappingOf(1, [onA, onB], [segment(0, 'broker-a', 0, 1)])
    for (const outdated of [[onA, toB], [onA]])
      assert.deepEqual(nextMapping(known, mappingOf(2, outdated), false).hostedQueues, known.hostedQueues)
  })

  it('refuses contradictions, unless it is forced', () => {
    const known = mappingOf(5, [onA])
    for (const [wanted, reason] of [
      [mappingOf(4, [onA]), /epoch 4 is older than 5/],
      [mappingOf(5, [onA, toB]), /moves queue 0 without a newer epoch/],
      [{ ...mappingOf(6, [onA]), scope: 'other' }, /scope must stay/],
      [mappingOf(6, [segment(0, 'broker-b', 0)]), /changes the segment/],
    ] as const) {
      assert.throws(() => nextMapping(known, wanted, false), reason)
      assert.deepEqual(nextMapping(known, wanted, true), wanted)
    }
  })

  it('refuses impossible segments, also if it is forced', () => {
    for (const [wanted, reason] of [
      [mappingOf(1, [onA], [onA]), /uses physical queue 0 of broker-a twice/],
      [mappingOf(1, [toB]), /has no logicOffset/],
      [mappingOf(1, [onB, segment(2, 'broker-a', 5)]), /higher logicOffset/],
      [mappingOf(1, [onB, segment(1, 'broker-a', 20_000)]), /higher gen/],
      [mappingOf(1, [onA, toB, segment(2, 'broker-c', -1)]), /complete the previous move/],
      [mappingOf(1, [segment(0, 'broker-a', 0, -1)]), /negative/],
      [{ ...mappingOf(1, [onA]), totalQueues: 0 }, /totalQueues is 0/],
    ] as const)
      assert.throws(() => nextMapping(undefined, wanted, true), reason)
  })
})

describe('QueueMappings', () => {
  it('are the same after a replay of the journal, and after loading the file', (t) => {
    const test = ModuleFixture.open()
    t.after(() => test.close())
    const [table, replayed, loaded] = [0, 1, 2].map(() => new QueueMappings(test.clock))
    assert.ok(table && replayed && loaded)
    table.onChange = (text) => replayed.replay(text)
    const left = { topic, queueId: 0, id: 0, lateOffset: 7 }
    for (const name of [topic, 'gone']) {
      table.put({ ...mappingOf(1, [onA, onB]), topic: name })
      table.putLeft({ ...left, topic: name })
    }
    table.delete('gone')
    loaded.load(prettyFastJsonBytes(table.content()))
    for (const each of [replayed, loaded]) {
      assert.deepEqual(
        each.all().map(({ mapping }) => mapping),
        [mappingOf(1, [onA, onB])],
      )
      assert.deepEqual(each.left(), [left])
    }
  })
})

describe('MappingCleaner', () => {
  /** Queue 0 has come from broker-b. Queue 1 has gone there, and broker-b has `theirs`. */
  function setUp(
    t: TestContext,
    theirs: MappingItem[],
  ): { here: ModuleFixture; there: ModuleFixture; day(): Promise<void> } {
    const [here, there] = [ModuleFixture.open(), ModuleFixture.open()]
    there.topic(topic)
    const bname = here.broker.settings.brokerName
    const come = [segment(0, 'broker-b', 0), segment(1, bname, 10_000)]
    const gone = [segment(0, bname, 0, 1), segment(1, 'broker-b', -1, 1)]
    new TopicAdmin(here.broker).putStatic(topicConfig(topic), { ...mappingOf(1, come, gone), bname }, false)
    const others: OtherBrokers = {
      segmentsAt: () => ownSegments(there.broker),
      mappingAt: async () => mappingOf(1, come, theirs),
    }
    const { broker } = here
    // without the other timers of a broker, a day passes quickly
    const { clock } = testHost()
    const view = Object.assign(Object.create(broker), { host: { ...broker.host, clock } })
    const cleaner = new MappingCleaner(view, new LogicalOffsets(broker, others), others)
    cleaner.start()
    t.after(async () => {
      cleaner.stop()
      await Promise.all([here.close(), there.close()])
    })
    return { here, there, day: () => clock.advance(DAY_MS) }
  }

  it('keeps segments with messages, and queues that are where it has given them', async (t) => {
    const { day, here, there } = setUp(t, [onB])
    const before = here.broker.mappings.get(topic)
    await there.send({ topic })
    await day()
    assert.equal(here.broker.mappings.get(topic), before)
  })

  it('removes the others, and lets their groups continue in the next segment', async (t) => {
    const { day, here, there } = setUp(t, [onB, segment(2, 'broker-c', -1)])
    there.broker.offsets.of('g', topic).commit(0, 0)
    await day()
    const { hostedQueues } = here.broker.mappings.get(topic)?.mapping ?? assert.fail()
    assert.deepEqual([...hostedQueues], [[0, [segment(1, here.broker.settings.brokerName, 10_000)]]])
    assert.equal(here.broker.offsets.find('g', topic)?.get(0), 0)
  })
})
