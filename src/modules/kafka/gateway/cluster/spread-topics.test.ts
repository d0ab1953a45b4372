import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { TestNamesrv } from '../../../../cluster/test-kit/test-namesrv.ts'
import { SpreadTopics } from './spread-topics.ts'

/** The NameServers of the broker `own`, which has each topic. */
class Scene extends TestNamesrv {
  readonly topics = new SpreadTopics({
    host: this.host,
    brokerName: 'own',
    isPeer: (name) => name === 'own',
    isShared: () => true,
    has: () => true,
    placements: this.placements,
  })

  /** Lets a round pass in which clients use `orders`. @returns whether it is refused then */
  async round(): Promise<boolean> {
    this.topics.isElsewhere('orders')
    await this.clock.advance(10_000)
    this.topics.tick(true)
    await nextTurn()
    return this.topics.isElsewhere('orders')
  }
}

describe('SpreadTopics', () => {
  it('requests no route while there is no other broker, and one for a topic otherwise', async () => {
    const scene = new Scene()
    await scene.topics.lookUp(['orders'])
    await scene.round()
    assert.equal(scene.routeCount, 0)
    scene.names = ['own', 'other']
    await scene.clock.advance(1000)
    for (let call = 0; call < 5; call++) await scene.topics.lookUp(['orders'])
    assert.equal(scene.routeCount, 1)
  })

  it('keeps neither an old result nor a failure for clients that leave between its ticks', async () => {
    const scene = new Scene()
    scene.names = ['own', 'other']
    const visit = async (brokers: string[], isDown = false) => {
      scene.brokersByTopic.set('orders', brokers)
      scene.isDown = isDown
      for (let round = 0; round < 2; round++) {
        await scene.clock.advance(10_000)
        scene.topics.tick(false)
        await nextTurn()
      }
      await scene.topics.lookUp(['orders'])
      return scene.topics.isElsewhere('orders')
    }
    assert.equal(await visit(['own'], true), false)
    assert.equal(await visit(['own', 'other']), true)
    assert.equal(await visit(['own']), false)
  })

  it('notices that a topic in use is spread and repaired, and keeps its result while the NameServers are down', async () => {
    const scene = new Scene()
    scene.names = ['own', 'other']
    assert.equal(await scene.round(), false)
    scene.brokersByTopic.set('orders', ['own', 'other'])
    assert.equal(await scene.round(), true)
    scene.brokersByTopic.set('orders', ['own'])
    scene.isDown = true
    assert.equal(await scene.round(), true)
    scene.isDown = false
    assert.equal(await scene.round(), false)
  })
})
