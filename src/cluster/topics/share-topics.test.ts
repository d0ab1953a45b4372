import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { runToEnd } from '../../base/steps.ts'
import { topicChange } from '../../broker/admin/definitions.ts'
import type { Broker } from '../../broker/broker.ts'
import { TestCatalogue } from '../../broker/tables/catalogue/test-kit/test-catalogue.ts'
import { idOf } from '../../broker/tables/metadata/topic-ids.ts'
import { whenCreated } from '../../broker/tables/metadata/topic-pending.ts'
import { GroupAdmin } from '../../modules/rocketmq/model/admin/group-admin.ts'
import { TopicAdmin, type TopicChange } from '../../modules/rocketmq/model/admin/topic-admin.ts'
import type { ModuleFixture } from '../../modules/test-kit/module-fixture.ts'
import { CONSUMER_GROUPS, LEFTOVER_OFFSETS } from '../../protocol/catalogue/consumer-groups.ts'
import { GROUPS, type GroupEntry } from '../../protocol/catalogue/groups.ts'
import { TOPICS, type TopicEntry } from '../../protocol/catalogue/topics.ts'
import type { ChangeScope } from '../../protocol/model/change-scope.ts'
import { SystemTopic } from '../../protocol/model/names.ts'
import { subscriptionGroupConfig } from '../../protocol/model/subscription-group-config.ts'
import { topicConfig } from '../../protocol/model/topic-config.ts'
import { shareDefinitions } from './share-topics.ts'
import { idAt, removeShares } from './topic-entries.ts'

/** Groups with one topic, `T`. `a` is the keeper. */
class Stage extends TestCatalogue {
  deleteRoute = async (): Promise<void> => undefined

  static async of(...groups: string[]): Promise<Stage> {
    const stage = new Stage()
    const placements = { masterNames: async () => [...stage.running.keys()] }
    stage.prepare = ({ broker }) =>
      shareDefinitions(broker, placements, {
        async start(_topic, _groups, onDeleted) {
          stage.deleteRoute = onDeleted
        },
      })
    for (const group of groups) await stage.add(group)
    return stage
  }

  async add(group: string): Promise<void> {
    await this.start(group)
    await this.record(group)
  }

  record(group: string, state: GroupEntry['state'] = 'active'): Promise<void> {
    const entry = { state, isRaft: false, takesTopics: true, members: [] }
    return this.run(this.at('a').catalogue.change((draft) => draft.set(GROUPS, group, entry)))
  }

  fixture(group: string): ModuleFixture {
    return this.running.get(group)?.fixture ?? assert.fail(`${group} is down`)
  }

  at(group: string): Broker {
    return this.fixture(group).broker
  }

  async put(group: string, scope?: ChangeScope, given: Partial<TopicChange> = {}): Promise<void> {
    const wanted = { ...topicConfig('T', { readQueueNums: 4, writeQueueNums: 4 }), ...given }
    await this.run(runToEnd(new TopicAdmin(this.at(group)).putting([wanted], scope)))
  }

  async delete(group: string, scope?: ChangeScope): Promise<void> {
    await this.run(this.at(group).definitions.deleteTopic('T', scope))
  }

  use(group: string): Promise<void> {
    return this.run(whenCreated(() => this.at(group).topics.forSend('T', SystemTopic.AUTO_CREATE, 4)))
  }

  /** The write queues in the tables of the running groups. */
  get queues(): string {
    const of = (group: string): number | undefined => this.at(group).topics.get('T')?.config.writeQueueNums
    return [...this.running.keys()]
      .sort()
      .flatMap((group) => (of(group) ? `${group}:${of(group)}` : []))
      .join(' ')
  }

  async countAt(group: string): Promise<number | undefined> {
    return this.at(group).topics.get('T') && (await this.fixture(group).messages('T')).length
  }
}

describe('topics in a catalogue', () => {
  const absences: [string, (stage: Stage) => Promise<unknown>, number | undefined][] = [
    ['changed', (stage) => stage.put('a', 'cluster', { perm: 4 }), 1],
    ['deleted at another group', (stage) => stage.delete('a', 'broker'), 1],
    ['deleted at one of two running groups', (stage) => stage.delete('a'), 1],
    ['deleted', (stage) => stage.delete('a', 'cluster'), undefined],
    ['deleted at each running group', (stage) => stage.delete('a').then(() => stage.delete('c')), 1],
    [
      'deleted at a NameServer too',
      (stage) => stage.delete('a').then(() => stage.run(stage.deleteRoute())),
      undefined,
    ],
    [
      'changed before its route ended',
      (stage) =>
        stage
          .delete('a')
          .then(() => stage.put('a'))
          .then(() => stage.run(stage.deleteRoute())),
      1,
    ],
    ['created again', (stage) => stage.delete('a', 'cluster').then(() => stage.put('a', 'cluster')), 0],
    [
      'created again elsewhere',
      (stage) => stage.delete('a', 'cluster').then(() => stage.put('a')),
      undefined,
    ],
    [
      'removed from it and added again',
      async (stage) => {
        await stage.run(stage.at('a').catalogue.change((draft) => removeShares(draft, 'T', ['b'])))
        await stage.put('a', 'spread')
      },
      0,
    ],
    [
      'dropped without a deletion of its id',
      (stage) => stage.run(stage.at('a').catalogue.change((draft) => draft.delete(TOPICS, 'T'))),
      1,
    ],
  ]
  for (const [what, change, count] of absences)
    it(`reach a group that was down while the topic was ${what}`, async () => {
      const stage = await Stage.of('a', 'b', 'c')
      await stage.put('c', 'cluster')
      await stage.fixture('b').send({ topic: 'T', queueId: 0 })
      await stage.stop('b')
      await change(stage)
      await stage.start('b')
      assert.equal(await stage.countAt('b'), count)
    })

  it("leave a group's own topic alone, until a change there merges it", async () => {
    const stage = await Stage.of('a', 'b')
    const own = stage.fixture('b').topic('T', 2)
    const id = idOf(own)
    await stage.fixture('b').send({ topic: 'T', queueId: 0 })
    await stage.put('a', 'cluster', { policy: new Map([['retention.ms', '1']]) })
    assert.equal(stage.at('b').policies.of('T').retentionMs, undefined)
    await stage.delete('a', 'cluster')
    await stage.put('a', 'cluster')
    assert.equal(stage.queues, 'a:4 b:2')
    await stage.put('b', 'broker')
    assert.deepEqual([stage.queues, await stage.countAt('b'), idOf(own)], ['a:4 b:4', 1, id])
    await stage.delete('a', 'cluster')
    assert.equal(stage.queues, '')
  })

  it('keep the ids and queues of adopted groups', async () => {
    const stage = await Stage.of('a', 'b')
    const ids = [idOf(stage.fixture('a').topic('T', 2)), idOf(stage.fixture('b').topic('T', 3))]
    let merged: unknown
    for (const group of ['a', 'b']) {
      const section = stage.at(group).catalogue.sections.get(TOPICS.name) ?? assert.fail()
      assert.deepEqual([...section.keys()], ['T'])
      merged = section.placement?.merge(merged, section.local('T'), false)
    }
    const entry = merged as TopicEntry
    await stage.run(stage.at('a').catalogue.change((draft) => draft.set(TOPICS, 'T', entry)))
    assert.deepEqual([idAt('a', entry), idAt('b', entry), stage.queues], [...ids, 'a:2 b:3'])
  })

  it('grow only on request, and never to a draining group', async () => {
    const stage = await Stage.of('a', 'b')
    await stage.put('a', 'cluster')
    await stage.put('b', 'broker', { writeQueueNums: 2 })
    await stage.add('c')
    await stage.put('c', 'cluster', { order: true })
    assert.deepEqual([stage.queues, stage.at('b').topics.require('T').config.order], ['a:4 b:2', true])
    await assert.rejects(stage.use('c'), /no queues on c/)
    await stage.record('c', 'draining')
    await assert.rejects(stage.put('c', 'broker'), /being drained/)
    await stage.put('c')
    await stage.put('a', 'spread')
    assert.equal(stage.queues, 'a:4 b:2')
    await stage.record('c')
    await stage.put('a', 'spread')
    assert.equal(stage.queues, 'a:4 b:2 c:4')
  })

  it('get 8 groups, among them the one to which a producer sends', async () => {
    const stage = await Stage.of('a')
    for (let index = 0; index < 30; index++) await stage.record(`g${index}`)
    await stage.put('a', 'cluster', { topicName: 'U' })
    await stage.use('a')
    assert.deepEqual(
      ['T', 'U'].map((name) => stage.at('a').catalogue.get(TOPICS, name)?.shares.length),
      [8, 8],
    )
    await stage.add('b')
    await stage.use('b')
    await stage.clock.advance(61_000)
    await stage.add('c')
    await assert.rejects(stage.use('c'), /no queues on c/)
    assert.equal(stage.queues, 'a:4 b:4')
  })

  it('accept the same attribute changes at each group, and keep one retention time', async () => {
    const stage = await Stage.of('a', 'b')
    const each = async (changes: Record<string, string>): Promise<void> => {
      for (const group of ['a', 'b'])
        await stage.put(group, undefined, { attributes: new Map(Object.entries(changes)) })
    }
    await each({ '+queue.type': 'SimpleCQ', '+message.type': 'FIFO', '+reserve.time': '2' })
    await each({ '-message.type': '' })
    const { catalogue, policies, topics } = stage.at('b')
    assert.equal(policies.of('T').retentionMs, 7_200_000)
    await stage.run(
      runToEnd(
        stage
          .at('a')
          .definitions.puttingTopics(
            [topicChange('T', () => ({ configs: new Map([['retention.ms', '5000']]) }))],
            'cluster',
          ),
      ),
    )
    const { revision } = catalogue.position
    await each({})
    assert.deepEqual([...topics.require('T').config.attributes.keys()], ['queue.type'])
    assert.deepEqual([policies.of('T').retentionMs, catalogue.position.revision], [5000, revision])
  })

  it('need the keeper only for what is shared', async () => {
    const stage = await Stage.of('a', 'b')
    await stage.stop('a')
    await assert.rejects(stage.use('b'), /catalogue is down/)
    await assert.rejects(stage.put('b', 'broker'), /catalogue is down/)
    await stage.put('b', 'cluster', { topicName: '%DLQ%g' })
    stage.at('b').groups.getOrCreate('g')
    await stage.run(stage.at('b').definitions.deleteGroup('g', true, 'broker'))
    await stage.start('a')
    await stage.use('b')
    await stage.settle()
    assert.equal(stage.queues, 'a:4 b:4')
  })
})

describe('consumer groups in a catalogue', () => {
  it('reach new groups, and lose their offsets at one that was down', async () => {
    const stage = await Stage.of('a', 'b')
    const admin = new GroupAdmin(stage.at('a'))
    const groupRetryPolicy = { type: 'CUSTOMIZED', customizedRetryPolicy: { next: [1000, 2000] } } as const
    const config = subscriptionGroupConfig('g', { retryMaxTimes: 3, groupRetryPolicy })
    await stage.put('b')
    await stage.run(runToEnd(admin.putting([config])))
    await stage.run(admin.setReadable('g', 'T', false))
    await stage.add('c')
    const { catalogue, groups } = stage.at('c')
    groups.getOrCreate('automatic')
    assert.deepEqual([groups.get('g'), groups.mayRead('g', 'T')], [config, false])
    assert.deepEqual([...(catalogue.sections.get(CONSUMER_GROUPS.name)?.keys() ?? [])], ['g'])

    stage.at('b').offsets.of('g', 'T').commit(0, 0)
    await stage.stop('b')
    await stage.run(stage.at('a').definitions.deleteGroup('g', true))
    assert.deepEqual([...catalogue.all(LEFTOVER_OFFSETS)], [])
    await stage.run(stage.at('a').definitions.deleteGroup('g', true, 'cluster'))
    assert.equal(groups.get('g'), undefined)
    await stage.run(runToEnd(admin.putting([config])))
    const { broker } = await stage.start('b')
    await stage.clock.advance(100)
    assert.deepEqual([broker.groups.get('g'), broker.groups.mayRead('g', 'T')], [config, true])
    assert.deepEqual([broker.offsets.topicsOf('g'), [...catalogue.all(LEFTOVER_OFFSETS)]], [[], []])
  })
})
