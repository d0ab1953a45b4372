import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CreateTopics } from '#ternmq/modules/kafka/gateway/topics/create-topics.ts'
import { ClientMachine } from '../cluster/client-machine.ts'
import type { ServerMachine } from '../cluster/server-machine.ts'
import { copying, stableOffsets } from '../kafka/copying.ts'
import { NAMESRV } from '../kafka/fault-steps.ts'
import { KafkaLedger } from '../kafka/kafka-ledger.ts'
import { KafkaLink, worstCodeOf } from '../kafka/kafka-link.ts'
import type { KafkaStage, Program } from '../kafka/kafka-stage.ts'
import { sendingIdempotently, transacting } from '../kafka/producing.ts'
import { Tally } from '../tally.ts'
import { Trail } from '../trail.ts'
import { leadingOf } from './joined-groups.ts'
import { putTopic, send } from './requests.ts'
import { TestSite } from './test-site.ts'

type Three = [ServerMachine, ServerMachine, ServerMachine]

/** The Raft groups a and b, whose leaders are a/n0 and b/n1. Each topic has a partition at both. */
async function started(flags: Record<string, string> = {}) {
  const test = new TestSite()
  const { site } = test
  const [a, b] = ['a', 'b'].map(
    (name, index) => site.add(name, 'raft', { preferredLeaderId: `n${index}`, ...flags }).machines,
  ) as [Three, Three]
  const isLed = (): boolean => site.groups.every((group, index) => leadingOf(group) === group.machines[index])
  await test.until(() => site.isSettled && isLed(), 'the preferred members lead', 90_000)
  await test.clock.advance(3000)
  const topics = ['in', 'out', 'copy', 'sensors'].map((name) => ({ name, partitionCount: 2 }))
  const creation = (await test.kafkaAt(a[0])).ask(CreateTopics, { topics, timeoutMs: 10_000 })
  assert.equal(worstCodeOf((await test.done(creation)).topics), 0)
  return { a, b, isLed, test }
}

function cut({ world }: TestSite, from: readonly ServerMachine[], to: readonly ServerMachine[]): void {
  for (const one of from) for (const other of to) world.network.cut(one.address, other.address)
}

/** Starts a producer of transactions, and a group that copies a topic in transactions. */
function startKafkaClients(test: TestSite) {
  const { site, world } = test
  const stage: KafkaStage = {
    ...{ log: world.log, tally: new Tally(), trail: new Trail(), ledger: new KafkaLedger() },
    ...{ partitionCounts: { in: 2, out: 2, copy: 2 }, transactionTimeoutMs: 10_000, groupId: 'copiers' },
    ...{ isSending: true, isCalm: true, failure: undefined, mayRetire: () => false, hasLost: () => false },
    hosts: () => site.machines.map(({ address }) => address),
  }
  let commits = 0
  const programs: Program[] = [
    transacting(stage, 'producer', () => commits++),
    sendingIdempotently(stage),
    copying(stage, 'worker'),
    async () => undefined,
  ]
  const machines = programs.map(
    (program, index) =>
      new ClientMachine(world, `10.0.1.${index + 1}`, { namesrv: `${NAMESRV}:9876`, program }),
  )
  for (const machine of machines) machine.start()
  const link = new KafkaLink(stage, machines.at(-1) as ClientMachine)
  const offsets = (): Promise<number[]> => test.done(stableOffsets(link, stage.groupId))
  return async function expectProgress(): Promise<void> {
    const [commitsBefore, before] = [commits, await offsets()]
    await test.until(() => commits >= commitsBefore + 5, 'five more transactions are committed')
    const endMs = test.clock.monoMs() + 20_000
    for (
      ;
      !(await offsets()).every((offset, at) => offset > (before[at] ?? 0));
      await test.clock.advance(500)
    )
      assert(test.clock.monoMs() < endMs, 'the group does not consume both partitions')
    assert.equal(stage.failure, undefined)
  }
}

async function expectNamedLinks(test: TestSite, ofA: ServerMachine, ofB: ServerMachine): Promise<void> {
  assert.match(ofA.system?.refusal ?? '', /has the leader n0, but n0 and n1 cannot reach each other/)
  assert.match(ofB.system?.refusal ?? '', /has the leader n1, but n0 and n1 cannot reach each other/)
  for (const command of ['cluster problems', 'doctor']) {
    const { out } = await test.run(`${command} --json`)
    assert.equal(out.match(/n0 and n1 cannot reach each other, although both reach n2/g)?.length, 2, out)
    assert.doesNotMatch(out, /no leader|is down/)
  }
}

describe('two Raft groups on three machines', () => {
  for (const way of ['both ways', 'from the keeper', 'to the keeper'])
    it(`work while the link between the machines of their leaders is broken ${way}`, async () => {
      const { a, b, isLed, test } = await started()
      const { caller, clock, site, world } = test
      const expectProgress = startKafkaClients(test)
      const earlier = await test.subscribe(b[1], 'earlier')
      const [first, second] = [
        [a[0], b[0]],
        [a[1], b[1]],
      ]
      // only the first case has the NameServer on the second machine
      if (way === 'both ways') second.push(site.namesrv)
      if (way !== 'to the keeper') cut(test, first, second)
      if (way !== 'from the keeper') cut(test, second, first)
      await clock.advance(10_000)
      await expectProgress()

      // b relays its clients to the sessions at a, which copies the messages of b
      assert.ok(earlier.isClosed)
      const { packets } = await test.subscribe(b[1], 'sensors/#')
      for (const leader of [a[0], b[1]])
        assert.ok(await test.done(caller.succeeds(leader, send('sensors', 'x'))))
      await test.until(
        () => packets.filter(({ type }) => type === 'publish').length === 2,
        'both messages arrive',
      )
      assert.ok(await test.done(caller.succeeds(b[1], putTopic('later', 'broker'))))

      await expectNamedLinks(test, a[1], b[0])
      assert.ok(isLed())

      world.network.healAll()
      await test.until(() => site.isSettled, 'all members are ready')
      await clock.advance(10_000)
      assert.doesNotMatch((await test.run('cluster problems --json')).out, /cannot reach/)
      await expectProgress()
    })
})

it('all members serve again if those of the third machine lead', async () => {
  const { a, b, test } = await started()
  cut(test, [a[0], b[0]], [a[1], b[1]])
  await test.clock.advance(8000)
  for (const [group, { host }] of Object.entries({ a: a[0], b: b[1] })) {
    test.cli.host = host
    await test.run(`broker set preferredLeaderId n2 --broker ${group}`)
  }
  await test.until(() => test.site.isSettled, 'all members are ready', 60_000)
})

describe('two Raft groups on six machines', () => {
  it('name the link between their leaders, and use the other follower if one hangs', async () => {
    const { a, b, test } = await started()
    const expectProgress = startKafkaClients(test)
    test.world.network.partition(a[0].address, b[1].address)
    await test.clock.advance(10_000)
    const { out } = await test.run('cluster problems --json')
    const link = `leader of b at ${b[1].address}:10911 cannot reach ${a[0].address}:10911, the leader of a`
    const via = RegExp(`${link}, so its calls go through ([\\d.]+)`).exec(out)?.[1] ?? assert.fail(out)
    a.find(({ address }) => address === via)?.process.pause()
    await test.clock.advance(10_000)
    await expectProgress()
  })

  it('wait for each other longer with a higher raftElectionTimeoutMs', async () => {
    const { a, b, test } = await started({ raftElectionTimeoutMs: '4000' })
    const { catalogue } = b[1].system?.broker ?? assert.fail()
    // longer than the search, the query and its repetitions take by default
    for (const { process } of a) process.pause()
    test.clock.after(3500, () => {
      for (const { process } of a) process.resume()
    })
    let change: Promise<string> | string = ''
    b[1].process.run(() => {
      change = catalogue.change(() => 'done', { reach: 'here' })
    })
    assert.equal(await test.done(Promise.resolve(change)), 'done')
  })
})
