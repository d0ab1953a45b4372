import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import { MACHINES } from '../../protocol/catalogue/machines.ts'
import { hasEnded, isCancelledGroup, OPERATIONS } from '../../protocol/catalogue/operations.ts'
import { recordedMoves } from './moves/move-plan.ts'
import { ModelCluster } from './test-kit/model-cluster.ts'

const SMALL = { machines: 6, groups: 4 }
const LARGE = { machines: 100, groups: 400 }

/** Runs rounds, and checks after each that no complete copy was given up too early. */
async function until(cluster: ModelCluster, isMet: () => unknown): Promise<void> {
  for (let round = 0; !isMet(); round++) {
    if (round === 3000) assert.fail(JSON.stringify(cluster.driver.list()))
    await cluster.round()
    for (const [name, { seated }] of cluster.groups) {
      const complete = seated.filter(({ isUp, stage }) => isUp && stage === 'complete')
      if (/^g\d+$/.test(name)) assert.ok(complete.length >= 3 - cluster.dead.size, name)
    }
  }
}

function rounds(cluster: ModelCluster, count: number): Promise<void> {
  let left = count
  return until(cluster, () => left-- === 0)
}

function isIdle({ driver }: ModelCluster): boolean {
  return driver.list().every(hasEnded)
}

/** Waits until each group has three members on three machines, and exactly these are assigned and run. */
async function settle(cluster: ModelCluster): Promise<void> {
  const groups = [...cluster.groups]
  await until(cluster, () => isIdle(cluster))
  await until(cluster, () =>
    groups.every(
      ([, { members, seated }]) => seated.length <= 3 && members.filter(({ isUp }) => isUp).length <= 3,
    ),
  )
  const seats = [...cluster.groups].flatMap(([group, { seated }]) =>
    seated.map(({ machine }) => `${group} ${machine} 0`),
  )
  const assigned = [...cluster.log.all(MACHINES)].flatMap(([machine, { members }]) =>
    members.map(({ copyBytesPerSecond, group }) => `${group} ${machine} ${copyBytesPerSecond}`),
  )
  assert.deepEqual(assigned.sort(), [...new Set(seats)].sort())
  assert.equal(seats.length, 3 * cluster.groups.size)
}

async function run(cluster: ModelCluster, type: string, options?: object): Promise<void> {
  await cluster.start(type, options)
  await settle(cluster)
}

function loadOf({ log }: ModelCluster, machine: string): number | undefined {
  return log.get(MACHINES, machine)?.members.length
}

function waits({ driver }: ModelCluster): string {
  return String(driver.list().at(-1)?.progress?.waitsFor)
}

describe('Driver', () => {
  it('replaces a running and a dead machine of 100 with 400 groups, while its leader changes', async () => {
    const cluster = new ModelCluster(1, LARGE)
    cluster.restartChance = 0.5
    await cluster.start('drain-machine', { machine: 'm7', rate: 4096 })
    await until(cluster, () => {
      assert.ok(recordedMoves(cluster.log).filter(({ phase }) => phase === 'running').length <= 4)
      return isIdle(cluster)
    })
    cluster.kill('m8')
    await rounds(cluster, 1)
    await run(cluster, 'drain-machine', { machine: 'm8', parallel: 12 })
    assert.deepEqual([loadOf(cluster, 'm7'), loadOf(cluster, 'm8')], [0, 0])
    for (const [, { members }] of cluster.log.all(GROUPS))
      assert.equal(new Set(members.map(({ zone }) => zone)).size, 3)
    await cluster.start('drain-machine', { machine: 'm9' })
    await rounds(cluster, 20)
    await cluster.driver.cancel(3, false)
    await settle(cluster)
  })

  it('leaves whole groups after a cancellation in any round, and can plan again at once [sweep]', async () => {
    for (let seed = 0; seed < 120; seed++) {
      const cluster = new ModelCluster(seed, SMALL)
      cluster.restartChance = 0.5
      if (seed >= 90) cluster.kill('m0')
      await rounds(cluster, 1)
      await cluster.start('drain-machine', { machine: 'm0', rate: 4096 })
      await rounds(cluster, seed % 30)
      if (isIdle(cluster)) continue
      await cluster.driver.cancel(1, false)
      await until(cluster, () => isIdle(cluster))
      assert.equal(cluster.log.get(MACHINES, 'm0')?.state, 'active', `seed ${seed}`)
      if (seed % 4 === 0) await settle(cluster)
      await run(cluster, 'drain-machine', { machine: 'm0' })
      assert.equal(loadOf(cluster, 'm0'), 0, `seed ${seed}`)
    }
  })

  it('names a target that has died, and chooses another one after a cancellation', async () => {
    for (const stage of ['joining', 'learner', 'voter']) {
      const cluster = new ModelCluster(2, { machines: 5, groups: 1 })
      await cluster.start('drain-machine', { machine: 'm0', rate: 4096 })
      await until(cluster, () =>
        stage === 'joining' ? loadOf(cluster, 'm3') : cluster.groups.get('g0')?.members[3]?.stage === stage,
      )
      assert.equal(cluster.log.get(MACHINES, 'm3')?.members[0]?.copyBytesPerSecond, 4096)
      cluster.kill('m3')
      await until(cluster, () => waits(cluster).includes('g0: machine m3 is down'))
      assert.equal(cluster.driver.list()[0]?.progress?.bytesLeft, 1024)
      await cluster.driver.cancel(1, false)
      await settle(cluster)
      const { steps } = await cluster.start('drain-machine', { machine: 'm0' })
      assert.equal(steps[1], 'g0: replace n0 on m0 by n4 on m4 (1 KiB)')
      await settle(cluster)
    }
  })

  it('counts the time without progress', async () => {
    const cluster = new ModelCluster(2, { machines: 5, groups: 1 })
    await cluster.start('drain-machine', { machine: 'm0' })
    cluster.cutOff.add('g0')
    await rounds(cluster, 30)
    await cluster.pass(600_000)
    await rounds(cluster, 30)
    assert.equal(cluster.driver.list()[0]?.idleMs, 600_000)
    cluster.cutOff.clear()
    await until(cluster, () => cluster.driver.list()[0]?.idleMs === 0)
  })

  it('undoes a move only when its group knows, and removes a member that still joins', async () => {
    const cluster = new ModelCluster(1, { machines: 4, groups: 1 })
    cluster.cutOff.add('g0').add('m3')
    await cluster.start('drain-machine', { machine: 'm0' })
    await rounds(cluster, 1)
    await cluster.driver.cancel(1, false)
    await rounds(cluster, 10)
    assert.ok(!isIdle(cluster))
    cluster.cutOff.delete('g0')
    await settle(cluster)
    const members = cluster.groups.get('g0')?.members ?? []
    members.push({ name: 'n3', machine: 'm3', peerAddress: 'm3:10912', stage: 'joining', isUp: true })
    await until(cluster, () => members[3]?.stage === 'removed')
  })

  it('ends by force while a group has no majority', async () => {
    const cluster = new ModelCluster(1, SMALL)
    await cluster.start('drain-machine', { machine: 'm0' })
    await rounds(cluster, 1)
    for (const machine of ['m1', 'm2']) cluster.kill(machine)
    await cluster.driver.cancel(1, false)
    await until(cluster, () => waits(cluster).includes('the leader of g0 does not respond'))
    await cluster.driver.cancel(1, true)
    assert.ok(isIdle(cluster))
  })

  it('gives new machines members and leaders, and keeps a preferred leader [sweep]', async () => {
    const cluster = new ModelCluster(3, { machines: 3, groups: 12 })
    cluster.restartChance = 0.3
    cluster.groups.get('g0')?.preferred.push('n0')
    for (let count = 0; count < 3; count++) cluster.addMachine()
    await run(cluster, 'balance', { members: true })
    const leaders = [...cluster.groups.values()].map(
      ({ leader, seated }) => seated.find(({ name }) => name === leader)?.machine,
    )
    for (const [name] of cluster.log.all(MACHINES))
      assert.deepEqual([loadOf(cluster, name), leaders.filter((each) => each === name).length], [6, 2], name)
    assert.equal(cluster.groups.get('g0')?.leader, 'n0')
    assert.deepEqual((await cluster.start('balance', { members: true })).steps, [])
  })

  it('writes nothing in a dry run, and names what needs the operator', async () => {
    const cluster = new ModelCluster(1, SMALL)
    const members = [{ name: '', address: '', machine: 'm0', zone: 'z0' }]
    cluster.change((draft) =>
      draft.set(GROUPS, 'single', { state: 'active', isRaft: false, takesTopics: true, members }),
    )
    cluster.groups.get('g0')?.preferred.push('n0')
    const { revision } = cluster.log.position
    const { id, notes } = await cluster.start('drain-machine', { machine: 'm0' }, true)
    assert.match(notes.join(), /single stays on m0.*drain-group single.*n0 is a preferred leader of g0/)
    assert.deepEqual([id, cluster.log.position.revision], [undefined, revision])
  })

  it('refuses conflicts and impossible plans', async () => {
    const cluster = new ModelCluster(1, { machines: 3, groups: 1 })
    const drain = (machine: string): Promise<unknown> => cluster.start('drain-machine', { machine })
    await assert.rejects(drain('m9'), /no machine m9. Its machines are: m0, m1, m2/)
    await assert.rejects(drain('m0'), /no machine can take a member of g0/)
    await assert.rejects(cluster.start('add-group', { replicas: 5 }), /its own running machine/)
    await assert.rejects(cluster.start('add-group', { name: 'g0' }), /has a group g0 already/)
    await assert.rejects(cluster.start('add-group', { name: '../g' }), /name of a group must have/)
    await assert.rejects(cluster.start('forget-machine', { machine: 'm0' }), /has brokers of g0/)
    cluster.addMachine()
    await assert.rejects(
      Promise.all([drain('m0'), drain('m1')]),
      /operation 1 \(drain machine m0\) uses group g0/,
    )
    await assert.rejects(drain('m3'), /uses machine m3/)
    await settle(cluster)
    await assert.rejects(cluster.driver.cancel(1, false), /is done already/)
    await assert.rejects(cluster.start('forget-machine', { machine: 'm0' }), /Stop it first/)
    cluster.kill('m0')
    await run(cluster, 'forget-machine', { machine: 'm0' })
    assert.equal(loadOf(cluster, 'm0'), undefined)
  })

  it('adds groups on the emptiest machines, and undoes that until they have joined', async () => {
    const cluster = new ModelCluster(1, { machines: 9, groups: 1 })
    await cluster.start('add-group')
    await cluster.driver.cancel(1, false)
    await settle(cluster)
    assert.ok(isCancelledGroup(cluster.log.all(OPERATIONS), 'g0-1'))
    await cluster.start('add-group', { registered: ['g0-2'] })
    await run(cluster, 'add-group', { name: 'g0-1' })
    assert.deepEqual([...cluster.groups.keys()].sort(), ['g0', 'g0-1', 'g0-3'])
    for (const [name] of cluster.log.all(MACHINES)) assert.equal(loadOf(cluster, name), 1)
    assert.equal(cluster.log.get(MACHINES, 'm3')?.members[0]?.peers, 'n0-m3:10912;n1-m4:10912;n2-m5:10912')
  })

  it('keeps the last 20 ended operations', async () => {
    const cluster = new ModelCluster(1, { machines: 1, groups: 0 })
    for (let count = 0; count < 30; count++)
      await run(cluster, count % 2 ? 'activate-machine' : 'drain-machine', { machine: 'm0' })
    assert.deepEqual([cluster.driver.list().length, cluster.driver.list()[0]?.id], [20, 11])
  })
})
