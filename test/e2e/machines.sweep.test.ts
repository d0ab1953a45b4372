import assert from 'node:assert/strict'
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import { eventually, until } from '../harness/eventually.ts'
import { accepts } from '../harness/free-ports.ts'
import { kafkaUser } from '../harness/kafka-user.ts'
import { TestMachine } from '../harness/test-machine.ts'

describe('machines', () => {
  it('replace one of three, and all start again with their old command lines', async (t) => {
    const create = (): Promise<TestMachine> => TestMachine.create(t)
    const [a, b, old, next] = await Promise.all([create(), create(), create(), create()])
    const namesrv = ['-n', `${a.namesrv};${b.namesrv}`]
    const peers = [a, b, old].map(({ ports }, index) => `n${index}-127.0.0.1:${ports.raft}`).join(';')
    const raft = ['--shards', '2', ...namesrv, 'enableDLegerCommitLog=true', `dLegerPeers=${peers}`]
    const start = (machine: TestMachine, index: number): Promise<void> =>
      machine.start(
        ...raft,
        `dLegerSelfId=n${index}`,
        `machineName=m${index}`,
        'mappedFileSizeCommitLog=1048576',
      )
    await Promise.all([a, b, old].map(start))
    await a.run('topic create orders')
    await a.run('message send orders before')
    await next.start('--join', ...namesrv)
    assert.deepEqual(next.startedGroups, [])
    await a.operate('drain-machine m2 --rate 1048576 --wait')
    await until(() => existsSync(`${old.dir}/removed`) && readdirSync(`${old.dir}/removed`).length === 2)

    await Promise.all([a, b, old, next].map((machine) => machine.stop()))
    // without b, each group needs its moved member
    await Promise.all([start(a, 0), start(old, 2), next.start('--join', ...namesrv)])
    assert.deepEqual([old.startedGroups, next.startedGroups], [[], ['broker-a-0', 'broker-a-1']])
    await eventually(async () => /before/.test(await a.run('message print orders')))
    assert.doesNotMatch(await a.run('broker config --name dLegerPeers'), /n2-/)
  })

  for (const [first, options] of [
    ['broker-a', []],
    ['broker-a-0', ['--shards', '1']],
  ] as const)
    it(`keep their ports when the first group ${first} is removed`, async (t) => {
      const machine = await TestMachine.create(t)
      const { broker, grpc, spare } = machine.ports
      const start = (): Promise<void> => machine.start(...options, `amqpManagementPort=${spare}`)
      const serves = async (): Promise<boolean> => {
        await machine.run('message send orders text')
        const headers = { authorization: `Basic ${btoa('guest:guest')}` }
        return (await accepts(grpc)) && (await fetch(`http://127.0.0.1:${spare}/api/queues`, { headers })).ok
      }
      await start()
      if (options.length === 0) await machine.operate('upgrade --keeper broker-a --yes')
      await machine.operate('add-group next --wait')
      await machine.operate(`drain-group ${first} --grace 0 --wait`)
      await machine.operate(`remove-group ${first} --yes`)
      await until(async () => !(await accepts(broker)))
      await eventually(serves)
      await start()
      assert.deepEqual([machine.startedGroups, await accepts(broker)], [['next'], false])
      await eventually(serves)
    })

  for (const replicas of [1, 2])
    it(`pass the Kafka port to a running group of ${replicas} when the first one is removed`, async (t) => {
      const machine = await TestMachine.create(t)
      // the next two ports are free too
      const port = machine.ports.broker + 30
      const start = (): Promise<void> => machine.start('--shards', '1', `kafkaListenPort=${port}`)
      await start()
      await machine.operate(`add-group next --replicas ${replicas} --wait`)
      assert.match(
        await machine.operate('remove-group broker-a-0 --accept-loss --yes --wait'),
        /next: serve the Kafka clients/,
      )
      await until(() => existsSync(`${machine.dir}/removed`))
      for (const restarts of [false, true]) {
        if (restarts) await start()
        await until(() => accepts(port))
        await (await kafkaUser(`127.0.0.1:${port}`)).close()
      }
    })

  it('repair their list of members and the copies of the catalogue from the twins', async (t) => {
    const machine = await TestMachine.create(t)
    await machine.start('--shards', '1')
    await machine.operate('add-group next --wait')
    await machine.run('topic create orders --broker next')
    await machine.run('message send orders before')
    await machine.stop()
    for (const file of [
      'ternmq/machine.json',
      'shard-0/config/catalogue.json',
      'shard-1/config/catalogue.json',
    ]) {
      const path = `${machine.dir}/${file}`
      writeFileSync(path, readFileSync(path).fill(0, 20, 60))
    }
    await machine.start('--shards', '1')
    assert.deepEqual(machine.startedGroups, ['broker-a-0', 'next'])
    await eventually(async () => /before/.test(await machine.run('message print orders')))
    await machine.run('topic create later')
  })

  it('add a Raft group beside those of --replicas', async (t) => {
    const machine = await TestMachine.create(t)
    await machine.start('--shards', '1', '--replicas', '2', 'machineName=m')
    await machine.operate('add-group --replicas 2 --wait')
    await machine.start('--shards', '1', '--replicas', '2')
    assert.deepEqual(machine.startedGroups, ['broker-a-0', 'broker-a-0', 'broker-a-1', 'broker-a-1'])
  })
})
