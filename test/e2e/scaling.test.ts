import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { describe, it, type TestContext } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { connect } from '#ternmq/client/index.ts'
import { eventually, until } from '../harness/eventually.ts'
import { ServerProcess } from '../harness/server-process.ts'
import { testFolder } from '../harness/test-end.ts'
import { TestMachine } from '../harness/test-machine.ts'

const SETTINGS = ['mappedFileSizeCommitLog=1048576', 'raftLingerMs=1000']

/** Starts the machine `m0`, and empty ones that use its NameServer. */
async function machinesOf(
  t: TestContext,
  emptyCount: number,
  ...options: string[]
): Promise<[TestMachine, ...TestMachine[]]> {
  const first = await TestMachine.create(t)
  await first.start(...options, ...SETTINGS, 'machineName=m0')
  const join = async (_: unknown, index: number): Promise<TestMachine> => {
    const machine = await TestMachine.create(t)
    await machine.start('--join', '-n', first.namesrv, ...SETTINGS, `machineName=m${index + 1}`)
    return machine
  }
  return [first, ...(await Promise.all(Array.from({ length: emptyCount }, join)))]
}

/** No send may fail during the work, and all messages must arrive afterwards. */
async function underSends(machine: TestMachine, work: () => Promise<unknown>): Promise<void> {
  await machine.run('topic create orders')
  const client = await connect({ namesrv: machine.namesrv })
  const [producer, missing] = [client.producer(), new Set<string>()]
  let isWorking = true
  const send = async (): Promise<void> => {
    for (; isWorking; await setTimeout(20)) {
      const body = String(missing.size)
      await producer.send({ topic: 'orders', body })
      missing.add(body)
    }
  }
  try {
    await Promise.all([
      send(),
      work().finally(() => {
        isWorking = false
      }),
    ])
    const consumer = client.consumer({ group: 'audit', topic: 'orders', from: 'earliest' })
    await Promise.race([
      consumer.run(({ text }) => void missing.delete(text)),
      until(() => missing.size === 0),
    ])
  } finally {
    await client.close()
  }
}

async function membersAt({ cli }: TestMachine): Promise<string[]> {
  const rows = await cli.rows<{ member?: string; isInSync: boolean }>('broker', 'replication')
  return rows
    .flatMap(({ isInSync, member }) => (member ? `${member}${isInSync ? '' : ' is behind'}` : []))
    .sort()
}

describe('a cluster of real machines', () => {
  it('moves all members of the keeper, also its preferred leader, while a client sends', async (t) => {
    const settings = ['preferredLeaderId=n0', 'fileReservedTime=720']
    const [first] = await machinesOf(t, 2, '--shards', '1', '--replicas', '2', ...settings)
    await eventually(async () => {
      const { error } = await first.cli.run('cluster', 'drain-machine', 'm0', '--dry-run')
      assert.match(error, /with fileReservedTime=72, .* with fileReservedTime=720/)
    })
    await eventually(() => first.run('broker set fileReservedTime 720 --broker broker-a-0'))
    const added = await first.cli.run('cluster', 'add-group', '--machines', 'm1')
    assert.match(added.error, /m1 starts brokers with fileReservedTime=72,/)
    await underSends(first, () => first.operate('drain-machine m0 --wait'))
    assert.deepEqual(await membersAt(first), ['n2', 'n3'])
    assert.match(await first.run('broker config --broker broker-a-0'), /fileReservedTime\W+720/)
  })

  it('compares what a new broker would get from its machine [sweep]', async (t) => {
    const [first] = await machinesOf(t, 0)
    await first.run('cluster upgrade --keeper broker-a --yes')
    await first.operate('add-group b --replicas 2 --wait')
    for (const group of ['broker-a', 'b'])
      await first.run(`broker set fileReservedTime 720 --broker ${group}`)
    await first.stop()
    await first.start(...SETTINGS, 'machineName=m0')
    const refuses = (reason: RegExp, ...words: string[]): Promise<void> =>
      eventually(async () =>
        assert.match((await first.cli.run('cluster', ...words, '--dry-run')).error, reason),
      )
    const other = await TestMachine.create(t)
    await other.start('--join', '-n', first.namesrv, ...SETTINGS, 'machineName=m1', 'fileReservedTime=24')
    await refuses(/m1 starts brokers with fileReservedTime=24,/, 'balance', '--members')
    await refuses(/m0 starts brokers with fileReservedTime=72,/, 'add-group', '--machines', 'm0')
  })

  it('has all routes at each NameServer, also after the first machine is gone [sweep]', async (t) => {
    const [first, ...others] = await machinesOf(t, 2, '--shards', '1')
    const listed = async (groups: string): Promise<void> => {
      for (const { cli } of others)
        await eventually(async () => {
          const route = JSON.stringify(await cli.json('topic', 'route', 'orders'))
          assert.equal([...new Set(route.match(/broker-a-\d/g))].sort().join(' '), groups)
        })
    }
    for (const name of ['m1', 'm2']) await first.operate(`add-group --machines ${name} --wait`)
    await first.run('topic create orders')
    await listed('broker-a-0 broker-a-1 broker-a-2')
    await first.operate('remove-group broker-a-0 --accept-loss --yes --wait')
    await Promise.all([first, ...others].map((machine) => machine.stop()))
    await Promise.all(others.map((machine) => machine.start('--join', '-n', first.namesrv, ...SETTINGS)))
    await listed('broker-a-1 broker-a-2')
  })

  it('makes a lone broker the first shard while a client sends [sweep]', async (t) => {
    const [lone] = await machinesOf(t, 0)
    assert.match(await lone.run('cluster add-group --dry-run'), /make broker-a the first shard/)
    assert.match((await lone.cli.run('cluster', 'add-group')).error, /ternmq cluster upgrade --keeper/)
    await underSends(lone, async () => {
      await lone.run('cluster upgrade --keeper broker-a --yes')
      return lone.operate('add-group --wait')
    })
    assert.match(await lone.run('topic create next'), /broker-a, broker-a-1/)
  })

  it('plans again after the loss of a target, and replaces a dead machine [sweep]', async (t) => {
    const [first, m1, , m3, m4] = await machinesOf(t, 4, '--shards', '1')
    await first.operate('add-group b --machines m0,m1,m2 --wait')
    await first.run('topic create large --broker b')
    for (let count = 0; count < 10; count++)
      await first.run(`message send large ${randomBytes(250_000).toString('base64url').replaceAll('-', '')}`)
    assert.match(await first.run('cluster drain-machine m1 --rate 10KiB'), /by n3 on m3/)
    await eventually(async () => assert.match(await first.run('cluster operations'), /MiB.*n3 copies/s))
    const backUp = await new ServerProcess(t, ['backup', testFolder(t), `--store-path-root-dir=${m3?.dir}`])
      .ended
    assert.equal(backUp.code, 3)
    assert.match(backUp.stdout + backUp.stderr, /still copies its group/)
    await m3?.stop()
    await eventually(async () => assert.match(await first.run('cluster operations'), /machine m3 is down/))
    await first.run('cluster cancel 2 --wait')
    assert.deepEqual(await membersAt(first), ['n0', 'n1', 'n2'])

    await m1?.stop()
    assert.match(await first.run('cluster drain-machine m1 --wait'), /which is down, by n4 on m4/)
    assert.deepEqual([await membersAt(first), m4?.startedGroups], [['n0', 'n2', 'n4'], ['b']])
    await first.operate('forget-machine m1 --yes')
  })
})
