import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RELEASE, TOPIC_RULES } from '../base/release.ts'
import { TEST_TOPIC, TestProducers } from '../broker/test-kit/test-producers.ts'
import { OPERATOR } from '../modules/amqp/model/types/clients.ts'
import { TestHosts, testMessage } from '../modules/amqp/test-kit/test-hosts.ts'
import { TestPops } from '../modules/rocketmq/test-kit/test-pops.ts'
import { dlqTopicOf, SystemTopic } from '../protocol/model/names.ts'
import { LOCAL_MARK, REMOTE_STORAGE } from '../protocol/model/remote-storage.ts'
import { encodeTablesSync, replaceTableSync } from '../replication/replica-tables.ts'
import { partOf } from '../store/segments/run.ts'
import { SavedTierIdentity } from './owner/saved-tier-identity.ts'
import { TestTier } from './test-kit/test-tier.ts'
import { TestTools } from './test-kit/test-tools.ts'

const LOCAL = { [REMOTE_STORAGE]: 'false', [LOCAL_MARK]: 'true' }
const SNAPSHOT_MS = 11_000
const DEAD = dlqTopicOf('g')

/** Its sweeps delete nothing, so that the bucket has all that was ever uploaded. */
function newTier(): TestTier {
  const tier = new TestTier({ tier: { deleteDelayMs: 10 ** 9 } })
  tier.topic('home', LOCAL)
  return tier
}

function isUploaded({ bucket }: TestTier, text: string): boolean {
  return [...bucket.objects.values()].some((content) => content.includes(text))
}

/** Whether each run of a topic is only in the bucket. */
function remoteRuns({ store }: TestTier, topic: string): boolean[] {
  return store.segments.runsOf({ topic, queueId: 0 }).map(({ segment }) => segment.isRemote)
}

async function sendDead(tier: TestTier, origin: string, body = `${origin}-dead`): Promise<void> {
  if (!tier.broker.topics.get(DEAD)) tier.test.topic(DEAD, 1)
  const properties = { RETRY_TOPIC: origin }
  await tier.test.send({ topic: DEAD, body, properties })
}

async function remove(tier: TestTier, topic: string): Promise<void> {
  await tier.done(Promise.resolve(tier.broker.definitions.deleteTopic(topic)))
}

function segmentKeys({ bucket }: TestTier): string[] {
  return [...bucket.objects.keys()].filter((key) => key.includes('-segment-'))
}

async function restored(tier: TestTier) {
  await tier.clock.advance(SNAPSHOT_MS)
  const tools = new TestTools(tier)
  assert.deepEqual([tier.status.problem, await tools.verify(true)], [undefined, []])
  const { problems, stores } = await tools.restore()
  assert.deepEqual(problems, [])
  return { next: await tools.start(), withheld: stores[0]?.snapshot.withheld }
}

describe('A topic with remote.storage.enable=false', () => {
  it('takes nothing from the queues that share bodies with it, or with a deleted topic', async (t) => {
    const tier = new TestTier({ tier: { deleteDelayMs: 10 ** 9 } })
    const hosts = new TestHosts({ after: () => undefined }, tier.test)
    const { bindings, publisher } = hosts.host
    hosts.queue('q')
    bindings.add({ source: 'amq.topic', kind: 'queue', destination: 'q', key: '#', arguments: {} }, OPERATOR)
    const publish = async (key: string, delayMs = 0): Promise<void> => {
      const message = Object.assign(testMessage('amq.topic', [key]), { delayMs })
      message.setBody(Buffer.from(`the body of ${key}`))
      publisher.publish(message, OPERATOR)
      await tier.clock.advance(10)
    }
    for (const topic of ['home', 'gone']) tier.topic(topic)
    for (const key of ['home.before', 'gone.before']) await publish(key)
    tier.topic('home', LOCAL)
    for (const key of ['home.after', 'gone.after']) await publish(key)
    await assert.rejects(publish('home.later', 1000), /would wait in the bucket/)
    await remove(tier, 'gone')
    const { next } = await restored(tier)
    const queue = new TestHosts(t, next.test).host.queues.get('q', OPERATOR)
    const all = await next.done(next.broker.queues.browse(queue, { skip: 0, countMax: 9, bytesMax: 1e6 }))
    assert.deepEqual(
      all.map(({ message: { body, bodyAt, bodyEnd } }) => body.toString('utf8', bodyAt + 12, bodyEnd)),
      ['home.before', 'gone.before', 'home.after', 'gone.after'],
    )
    assert.deepEqual(await next.bodies('home'), ['the body of home.before'])
  })

  it('keeps the retries of pops out of the bucket, unlike a topic whose name ends with its own', async () => {
    const tier = newTier()
    for (const topic of ['home', 'my_home']) {
      await tier.test.send({ topic: tier.test.topic(topic, 1).name, body: `popped from ${topic}` })
      const pops = new TestPops(tier.test, { topic, invisibleMs: 5000 })
      for (let round = 0; round < 3; round++) {
        assert.deepEqual(await pops.bodies(), [`popped from ${topic}`])
        await tier.clock.advance(SNAPSHOT_MS)
      }
    }
    await tier.offload()
    assert.equal(isUploaded(tier, 'popped from home'), false)
    const { next } = await restored(tier)
    const retries = next.broker.topics
      .all()
      .filter(({ name }) => name.endsWith('my_home') && name !== 'my_home')
    assert.equal((await next.bodies(retries[0]?.name ?? '')).length, 3)
  })

  it('stays on the disk, and a restore continues after its offsets', async () => {
    const tier = newTier()
    const [home, away]: [string[], string[]] = [[], []]
    for (let round = 0; round < 3; round++) {
      if (round > 0) await tier.offload()
      for (const bytes of [0, 3000, 200]) {
        home.push(...(await tier.send('home', 2, bytes)))
        away.push(...(await tier.send('away', 2)))
      }
      await tier.clock.advance(SNAPSHOT_MS)
    }
    assert.deepEqual([isUploaded(tier, 'home-'), isUploaded(tier, 'away-17')], [false, true])
    assert.deepEqual(new Set(remoteRuns(tier, 'away')), new Set([true]))
    assert.deepEqual(await tier.bodies('home'), home)

    const { next, withheld } = await restored(tier)
    assert.deepEqual([withheld, await next.bodies('home'), await next.bodies('away')], [['home'], [], away])
    assert.deepEqual(await next.send('home', 1, 0), ['home-18'])
    assert.deepEqual(await next.bodies('home'), ['home-18'])
    await next.offload()
    assert.deepEqual([await next.bodies('home'), isUploaded(next, 'home-')], [['home-18'], false])
    assert.deepEqual(
      next.problems.filter((text) => /damage|lost/.test(text)),
      [],
    )
  })

  for (const isSorted of [false, true])
    it(`keeps its timers and dead letters too, in ${isSorted ? 'segments' : 'the log'}`, async () => {
      const tier = newTier()
      const dead = tier.test.topic(dlqTopicOf('g'), 1).name
      tier.topic('away')
      const properties = { TIMER_DELIVER_MS: String(tier.clock.nowMs() + 600_000) }
      for (const topic of ['home', 'away', 'home']) {
        tier.test.put({ topic, body: `${topic}-timer`, properties })
        tier.test.put({ topic, body: `${topic}-delay`, properties: { DELAY: '14' } })
        await tier.test.send({ topic: dead, body: `${topic}-dead`, properties: { RETRY_TOPIC: topic } })
      }
      assert.equal(tier.store.queues.existing(SystemTopic.TIMER, 0)?.maxOffset, 3)
      await tier.clock.advance(SNAPSHOT_MS)
      if (isSorted) await tier.offload()
      const { next } = await restored(tier)
      await next.clock.advance(600_000)
      assert.equal(isUploaded(tier, 'home-'), false)
      assert.deepEqual(
        [await next.bodies('home'), (await next.bodies('away')).sort(), await next.bodies(dead)],
        [[], ['away-delay', 'away-timer'], ['away-dead']],
      )
    })

  for (const isBack of [false, true])
    it(isBack ? 'is uploaded after a switch back' : 'keeps the history that it had before', async () => {
      const tier = newTier()
      const old = await tier.send('orders', 5)
      await tier.offload()
      tier.topic('orders', LOCAL)
      const kept = await tier.send('orders', 2)
      await tier.offload()
      kept.push(...(await tier.send('orders', 1)))
      await tier.clock.advance(SNAPSHOT_MS)
      assert.deepEqual(await tier.bodies('orders'), [...old, ...kept])
      assert.ok(!kept.some((body) => isUploaded(tier, body.trim())))
      if (isBack) tier.topic('orders')
      await tier.clock.advance(60_000)
      assert.deepEqual(remoteRuns(tier, 'orders'), [true, isBack])
      const { next, withheld } = await restored(tier)
      assert.deepEqual(
        [withheld, await next.bodies('orders')],
        isBack ? [undefined, [...old, ...kept]] : [['orders'], old],
      )
    })

  it('does not leave with the segment of its neighbours, or after its deletion', async () => {
    const tier = newTier()
    tier.topic('gone', LOCAL)
    tier.topic('freed', LOCAL)
    await tier.clock.advance(SNAPSHOT_MS)
    tier.setOutage(true)
    const bodies = [await tier.send('freed', 2), await tier.send('away', 2)]
    for (const topic of ['home', 'gone', 'late']) await tier.send(topic, 2)
    await tier.offload()
    await tier.send('gone', 1)
    await tier.done(Promise.resolve(tier.broker.definitions.deleteTopic('gone')))
    tier.topic('late', LOCAL)
    tier.topic('freed')
    tier.setOutage(false)
    await tier.clock.advance(90_000)
    assert.deepEqual(
      ['home-', 'gone-', 'late-'].filter((text) => isUploaded(tier, text)),
      [],
    )
    assert.deepEqual([remoteRuns(tier, 'freed'), remoteRuns(tier, 'away')], [[true], [true]])
    const { next } = await restored(tier)
    assert.deepEqual([await next.bodies('freed'), await next.bodies('away')], bodies)
  })

  it('is not uploaded by a group that gets it below level 12', async () => {
    const tier = new TestTier({ tier: { deleteDelayMs: 10 ** 9 } })
    const { features } = tier.store
    features.admit({ ...RELEASE, level: 11 })
    tier.topic('home', LOCAL)
    await tier.send('home', 1)
    const away = await tier.send('away', 1)
    await tier.clock.advance(SNAPSHOT_MS)
    assert.equal(isUploaded(tier, 'home-'), false)
    assert.match(tier.status.problem ?? '', /local-topics needs feature level 12.*cluster upgrade/)
    features.upgrade(12)
    await tier.send('home', 1)
    const { next } = await restored(tier)
    assert.deepEqual([isUploaded(tier, 'home-'), await next.bodies('away')], [false, away])
    assert.ok(next.store.features.state.used.includes('local-topics'))
  })

  for (const isSorted of [false, true])
    it(`keeps its copies in ${isSorted ? 'segments' : 'the log'} after its deletion, unlike another topic`, async () => {
      let tier = newTier()
      tier.topic('away')
      const properties = { TIMER_DELIVER_MS: String(tier.clock.nowMs() + 3_600_000) }
      tier.test.put({ topic: 'home', body: 'home-timer', properties })
      tier.test.put({ topic: 'home', body: 'home-delay', properties: { DELAY: '17' } })
      for (const topic of ['home', 'away']) await sendDead(tier, topic)
      if (isSorted) await tier.offload()
      for (const topic of ['home', 'away']) await remove(tier, topic)
      await tier.clock.advance(SNAPSHOT_MS)
      await sendDead(tier, 'home', 'home-late')
      tier = await tier.restart()
      await tier.offload()
      tier.topic('home')
      await sendDead(tier, 'home', 'new-dead')
      const { next, withheld } = await restored(tier)
      assert.deepEqual(
        [isUploaded(tier, 'home-'), withheld, await next.bodies(DEAD)],
        [false, ['home (deleted)'], ['away-dead', 'new-dead']],
      )
    })

  it('is forgotten after its deletion when its last copy is gone', async () => {
    const tier = newTier()
    for (const topic of ['home', 'away']) await sendDead(tier, topic)
    await tier.offload()
    await remove(tier, 'home')
    await tier.clock.advance(SNAPSHOT_MS)
    assert.equal(tier.broker.policies.localTopics().size, 1)
    await remove(tier, DEAD)
    await sendDead(tier, 'away')
    await tier.offload()
    await tier.clock.advance(60_000)
    assert.deepEqual(
      [tier.broker.policies.localTopics().size, remoteRuns(tier, DEAD), isUploaded(tier, 'home-')],
      [0, [true], false],
    )
  })

  it('does not leave in the part of a run that was cut off', async () => {
    const tier = newTier()
    for (const topic of ['home', 'away']) await sendDead(tier, topic)
    await tier.offload()
    const [run = assert.fail()] = tier.store.segments.runsOf({ topic: DEAD, queueId: 0 })
    tier.broker.policies.delete('home')
    const cut = { ...run.segment, runs: partOf(run, 1, 2) }
    assert.deepEqual([run.segment, cut].map(tier.broker.retention.rules.rules().mayHaveLocal), [false, true])
  })

  it('needs no new stand-ins after a restart', async () => {
    const first = newTier()
    for (const topic of ['home', 'away']) await sendDead(first, topic)
    await first.offload()
    await first.clock.advance(60_000)
    const keys = segmentKeys(first)
    const tier = await first.restart()
    const away = await tier.send('away', 1)
    const { next, withheld } = await restored(tier)
    assert.deepEqual(
      [segmentKeys(tier), withheld, await next.bodies(DEAD), await next.bodies('away')],
      [keys, ['home'], ['away-dead'], away],
    )
  })

  it('lets snapshots continue while a block of dead letters waits for its repair', async () => {
    const tier = newTier()
    await tier.clock.advance(SNAPSHOT_MS)
    tier.setOutage(true)
    for (const topic of ['home', 'away']) await sendDead(tier, topic)
    await tier.offload()
    const { damage, segments } = tier.store
    const [run = assert.fail()] = segments.runsOf({ topic: DEAD, queueId: 0 })
    const flip = (): void => tier.disk.corrupt(segments.remote.pathOf(run.segment), 100, 1)
    damage.hasReplicas = () => true
    flip()
    tier.setOutage(false)
    await tier.send('away', 1)
    await tier.clock.advance(30_000)
    const keys = segmentKeys(tier)
    await tier.clock.advance(SNAPSHOT_MS)
    const { snapshot } = (await tier.published()).manifest
    assert.deepEqual(
      [snapshot?.withheld, snapshot?.log.end, segmentKeys(tier)],
      [[DEAD], tier.store.log.end, keys],
    )
    flip()
    segments.damage.delete(run, run)
    assert.deepEqual(await (await restored(tier)).next.bodies(DEAD), ['away-dead'])
  })

  it('costs a store without one nothing', async () => {
    const tier = new TestTier()
    tier.store.features.use(TOPIC_RULES)
    await tier.send('gone', 1)
    await remove(tier, 'gone')
    await tier.clock.advance(SNAPSHOT_MS)
    const { pieces = [] } = (await tier.published()).manifest.snapshot?.log ?? {}
    assert.deepEqual(new Set(pieces.map(({ withheld }) => withheld)), new Set([undefined]))
    assert.ok(!tier.store.features.state.used.includes('local-topics'))
  })

  it('loses nothing to its local retention or a full disk [sweep]', async () => {
    const tier = new TestTier({ capacityBytes: 8 * 2 ** 20, store: { commitLogFileBytes: 2 ** 18 } })
    tier.topic('home', { ...LOCAL, 'local.retention.ms': '1' })
    const home: string[] = []
    const away = await tier.send('away', 1)
    await assert.rejects(
      async () => {
        while (home.length < 1000) {
          home.push(...(await tier.send('home', 1, 80_000)))
          await tier.clock.advance(5000)
        }
      },
      { kind: 'notWritable' },
    )
    await tier.clock.advance(60_000)
    assert.deepEqual([await tier.bodies('home'), isUploaded(tier, 'home-')], [home, false])
    assert.deepEqual(await (await restored(tier)).next.bodies('away'), away)
  })

  it('leaves no transaction open after a restore', async () => {
    const tier = newTier()
    tier.topic(TEST_TOPIC, LOCAL)
    const producers = new TestProducers(tier.test)
    await producers.sendOpen(1, 'secret')
    await tier.offload()
    await producers.end(1, 'commit')
    const { next } = await restored(tier)
    await next.send(TEST_TOPIC, 1, 0)
    assert.deepEqual(await next.done(new TestProducers(next.test).bodies()), ['orders-2'])
    assert.equal(isUploaded(tier, 'secret'), false)
  })

  it('lets a promoted slave fetch the rest of the others', async () => {
    const master = newTier()
    const home = await master.send('home', 1)
    await master.clock.advance(SNAPSHOT_MS)
    const disk = master.disk.copy({ clock: master.clock })
    new SavedTierIdentity(disk, master.store.settings.rootDir).change({ folderId: 'of the master' })
    const slave = master.beside(disk)
    await master.clock.advance(100)
    for (const [name, content] of encodeTablesSync(master.broker.tableCopies.contents()))
      replaceTableSync(slave.broker.tableCopies, name, content)
    await master.send('home', 2)
    const away = await master.send('away', 1)
    await master.clock.advance(SNAPSHOT_MS)
    await slave.done(slave.store.tier?.fetchRest() ?? assert.fail())
    await slave.clock.advance(1000)
    assert.deepEqual([await slave.bodies('home'), await slave.bodies('away')], [home, away])
  })
})
