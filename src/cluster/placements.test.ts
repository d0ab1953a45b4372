import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Placement } from './placement.ts'
import { TestNamesrv } from './test-kit/test-namesrv.ts'

const namesOf = (placement: Placement | undefined): string[] | undefined =>
  placement?.groups.map(({ brokerName }) => brokerName)

describe('Placements', () => {
  it('gives the result of one caller to the others while no NameServer responds', async () => {
    const namesrv = new TestNamesrv()
    const { placements } = namesrv
    await placements.load('orders')
    namesrv.isDown = true
    await assert.rejects(placements.load('orders'), { kind: 'connectionLost' })
    assert.deepEqual(namesOf(await placements.of('orders')), ['own'])
    assert.equal(placements.find('orders')?.placement?.addressOf('own'), 'own:10911')
  })

  it('does not keep a topic missing because another caller has loaded it before its creation', async () => {
    const { brokersByTopic, clock, placements } = new TestNamesrv()
    assert.equal(await placements.of('cached'), undefined)
    for (const topic of ['cached', 'new']) {
      assert.equal(await placements.load(topic), undefined)
      brokersByTopic.set(topic, ['own', 'other'])
    }
    assert.equal(placements.find('new'), undefined)
    assert.deepEqual(namesOf(await placements.of('new')), ['own', 'other'])
    await clock.advance(1000)
    assert.deepEqual(namesOf(await placements.of('cached')), ['own', 'other'])
  })

  it('reuses a result after a load that fails or confirms it, but not after a change', async () => {
    const namesrv = new TestNamesrv()
    const { brokersByTopic, clock, placements } = namesrv
    const asksAgain = async (): Promise<boolean> => {
      await clock.advance(2000)
      const before = namesrv.routeCount
      await placements.of('orders')
      return namesrv.routeCount > before
    }
    await placements.of('orders')
    await placements.load('orders')
    assert.equal(await asksAgain(), false)
    namesrv.isDown = true
    await assert.rejects(placements.load('orders'))
    namesrv.isDown = false
    assert.equal(await asksAgain(), false)
    brokersByTopic.set('orders', ['own', 'other'])
    await placements.load('orders')
    assert.equal(await asksAgain(), true)
  })

  it('updates an entry in place, also when its topic is deleted', async () => {
    const { brokersByTopic, placements } = new TestNamesrv()
    const placed = placements.retain('orders')
    await placements.of('orders')
    assert.deepEqual(namesOf(placed.placement), ['own'])
    brokersByTopic.clear()
    await placements.load('orders')
    assert.equal(placed.placement, undefined)
  })

  it('evicts unused topics, and the oldest beyond its limit', async () => {
    const { clock, placements } = new TestNamesrv()
    for (const topic of ['used', 'unused']) placements.retain(topic)
    await clock.advance(331_000)
    placements.retain('used')
    assert.equal(placements.find('unused'), undefined)
    for (let index = 1; index < 20_000; index++) placements.retain(`topic-${index}`)
    assert.ok(placements.find('used'))
    placements.retain('one-more')
    assert.equal(placements.find('used'), undefined)
  })
})
