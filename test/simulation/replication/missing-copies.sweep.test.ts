import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { RocketmqSlaveCheck } from '#ternmq/cluster/master-slave/rocketmq-slave-check.ts'
import { SlaveReplication } from '#ternmq/cluster/master-slave/slave-replication.ts'
import { GroupRequests } from '#ternmq/cluster/registration/group-requests.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { SystemGroup } from '#ternmq/protocol/model/names.ts'
import { RemotingClient } from '#ternmq/remoting/remoting-client.ts'
import { SlaveLink } from '#ternmq/replication/master/slave-link.ts'
import { HaSlave } from '#ternmq/replication/slave/ha-slave.ts'
import { LogDamage } from '#ternmq/store/commit-log/log-damage.ts'
import { AbortFile } from '#ternmq/store/recovery/abort-file.ts'
import type { ServerMachine } from '../cluster/server-machine.ts'
import { NamedGroups } from '../raft/named-groups.ts'

const FILE_BYTES = 256 * 1024
const OPEN_END = /the end of its log may be missing/

/** A sync master and its slave, which both have the message `first`. The slave `third` does not run. */
async function startPair(isStrict: boolean, flags: Readonly<Record<string, string>> = {}) {
  const scene = new NamedGroups()
  const [master, slave, third] = scene.members([1, 2, 3], {
    ...{ enableDLegerCommitLog: 'false', dLegerPeers: '', dLegerSelfId: '' },
    ...{ brokerRole: 'SYNC_MASTER', inSyncReplicas: '2', strictReplication: String(isStrict) },
    ...flags,
  })
  slave.configure({ brokerRole: 'SLAVE', brokerId: '1' })
  third.configure({ brokerRole: 'SLAVE', brokerId: '2' })
  await scene.start([master, slave])
  await scene.send('first')
  let groupCount = 0
  return {
    ...{ scene, master, slave, third },
    /** Without users, roles change only on the broker's machine. */
    runAt: ({ host }: ServerMachine, words: string) => {
      scene.cli.host = host
      return scene.run(words)
    },
    /** Returns the status or the error. */
    send: (body: string | Buffer) =>
      scene
        .asClient((client) => client.producer({ retries: 0 }).send({ topic: 'orders', body }))
        .then(({ status }) => status, String),
    /** Returns what a new group gets within 8 s. */
    read: (kind: 'consumer' | 'pop' = 'consumer') =>
      scene.asClient(async (client) => {
        const consumer = client[kind]({ group: `g${groupCount++}`, topic: 'orders', from: 'earliest' })
        return (await consumer.pull({ max: 10, waitMs: 8000 })).map(({ text }) => text)
      }),
  }
}

function brokerOf({ system }: ServerMachine) {
  return system?.broker ?? assert.fail('the broker is down')
}

/** Makes brokers look like RocketMQ to each other, so that slaves connect with its protocol. */
function mockRocketmq(mock: TestContext['mock']): void {
  const { invoke } = RemotingClient.prototype
  const asRocketmq: typeof invoke = function (this: RemotingClient, address, command, ...rest) {
    const isUnknown = command.code === RequestCode.TERN_GET_REPLICATION
    return invoke.call(this, address, isUnknown ? { code: 29_999 } : command, ...rest)
  }
  mock.method(RemotingClient.prototype, 'invoke', asRocketmq)
  // TernMQ reports the start of its last record, not the end
  mock.method(RocketmqSlaveCheck.prototype, 'check', async () => undefined)
}

describe('a strict master whose slave hangs', () => {
  it('keeps the uncopied message from consumers, and refuses more until the slave has it', async () => {
    const { master, read, scene, send, slave } = await startPair(true)
    scene.world.network.partition(master.address, slave.address)
    assert.match(await send('late'), /FLUSH_SLAVE_TIMEOUT/)
    assert.match(await send('refused'), /too few slaves.*set-replicas/)
    assert.match((await scene.run('doctor')).out, /refused: too few slaves[^.]*Start them/)
    assert.deepEqual(await read(), ['first'])
    scene.world.network.healAll()
    await scene.until(() => master.system?.refusal === undefined)
    await scene.send('next')
    assert.deepEqual(await read(), ['first', 'late', 'next'])
  })

  for (const isRestarted of [false, true])
    it(`leaves it a popped message whose retry it lacks, after 5 minutes${isRestarted ? ' and a restart' : ''}`, async ({
      mock,
    }) => {
      const { master, runAt, scene, slave } = await startPair(true)
      const pop = (group = 'billing', invisibleMs = 10_000) =>
        scene.asClient(async (client) => {
          const consumer = client.pop({ group, topic: 'orders', invisibleMs })
          return (await consumer.pull({ max: 1, waitMs: 8000 })).map(({ text }) => text)
        })
      assert.deepEqual(await pop(), ['first'])
      // an idle broker does not trim its revive log
      await pop('other', 3_600_000)
      scene.world.network.partition(master.address, slave.address)
      await scene.clock.advance(320_000)
      // the slave gets the tables, but no log
      const sending = mock.method(SlaveLink.prototype, 'send', () => undefined)
      const { offsets } = brokerOf(master)
      if (isRestarted) void master.restart()
      scene.world.network.reset(master.address, slave.address)
      scene.world.network.healAll()
      for (let i = 0; i < 2; i++) {
        await scene.clock.advance(5000)
        scene.world.network.reset(master.address, slave.address)
      }
      await scene.clock.advance(5000)
      assert.deepEqual(offsets.topicsOf(SystemGroup.REVIVE), [], 'the revive log is not trimmed')
      assert.ok(brokerOf(slave).replication?.isMasterUp)
      assert.ok(brokerOf(slave).store.log.end < brokerOf(master).store.log.end)
      master.retire()
      sending.mock.restore()
      assert.equal((await runAt(slave, 'broker promote 10.0.0.2:10911')).error, '')
      assert.equal((await runAt(slave, 'broker set-replicas broker-a 1 --yes')).error, '')
      assert.deepEqual(await pop(), ['first'])
    })

  for (const isKilled of [true, false])
    it(`keeps it from them after a ${isKilled ? 'kill' : 'stop'}`, async () => {
      const { master, read, scene, send, slave } = await startPair(true)
      slave.retire()
      await send('late')
      if (isKilled) master.crash('kill')
      else void master.restart()
      await scene.until(() => master.system !== undefined)
      assert.deepEqual(await read(), [])
      await assert.rejects(read('pop'), { retriable: true, message: /consumers wait until the slaves/ })
      assert.match((await scene.run('doctor')).out, /1 of 2 missing/)
      scene.clock.after(2000, () => slave.start())
      assert.deepEqual(await read(), ['first', 'late'])
    })
})

describe('a strict broker that starts alone, and has lost its end without a trace', () => {
  async function rolledBack(role: 'master' | 'slave') {
    const pair = await startPair(true)
    const old = pair[role].disk.copy()
    await pair.scene.send('second')
    for (const machine of [pair.master, pair.slave]) machine.retire()
    pair[role].replaceDisk(old)
    pair[role].start()
    await pair.scene.until(() => pair[role].system !== undefined)
    return pair
  }

  it('refuses a promotion until it has caught up', async () => {
    const { master, runAt, scene, slave } = await rolledBack('slave')
    assert.match((await runAt(slave, 'broker promote 10.0.0.2:10911')).error, /has not caught up.*--force/)
    assert.match((await scene.run('doctor --json')).out, /broker promote 10.0.0.2:10911(?! --force)/)
    master.start()
    await scene.until(() => master.system?.broker?.store.log.end === brokerOf(slave).store.log.end)
    master.retire()
    assert.equal((await runAt(slave, 'broker promote 10.0.0.2:10911')).error, '')
  })

  for (const isBack of [true, false])
    it(`stores nothing as the master until its slave is ${isBack ? 'back' : 'given up'}`, async () => {
      const { master, read, runAt, scene, send, slave } = await rolledBack('master')
      await send('refused')
      assert.match(master.system?.refusal ?? '', /the end of its log may be missing/)
      if (isBack) slave.start()
      else assert.equal((await runAt(master, 'broker set-replicas broker-a 1 --yes')).error, '')
      await scene.untilInSync(isBack ? [master, slave] : [master])
      assert.deepEqual(await read(), isBack ? ['first', 'second'] : ['first'])
    })
})

describe('a strict master after a crash', () => {
  /** Only `slave` has the message `second`, and is down. */
  async function lostWithPower(isThirdEmpty: boolean, beforeStart?: (master: ServerMachine) => void) {
    const group = await startPair(true)
    const { master, scene, slave, third } = group
    await scene.start([third])
    third.retire()
    const old = master.disk.copy()
    await scene.send('second')
    for (const machine of [master, slave]) machine.retire()
    master.crashAs('lost')
    master.replaceDisk(old)
    if (isThirdEmpty) third.replaceDisk()
    third.start()
    await scene.until(() => third.system !== undefined)
    beforeStart?.(master)
    master.start()
    await scene.until(() => brokerOf(third).replication?.isMasterUp === true)
    await scene.clock.advance(7000)
    return group
  }

  for (const isEmpty of [false, true])
    it(`does not take its end from a slave that is ${isEmpty ? 'empty' : 'behind'}`, async () => {
      const { master, read, scene, slave, third } = await lostWithPower(isEmpty)
      assert.match(master.system?.refusal ?? '', OPEN_END)
      await scene.start([master, slave, third])
      assert.deepEqual(await read(), ['first', 'second'])
    })

  it('does not let a slave catch up while its own end is open', async () => {
    const { master, runAt, third } = await lostWithPower(false)
    master.retire()
    assert.match((await runAt(third, 'broker promote 10.0.0.3:10911')).error, /has not caught up/)
  })

  it('remembers a power loss if it is killed at the end of its recovery', async ({ mock }) => {
    const { write } = AbortFile.prototype
    const { master } = await lostWithPower(false, (machine) => {
      const killing = mock.method(
        AbortFile.prototype,
        'write',
        function (this: AbortFile, id: string, isIntact: boolean): void {
          write.call(this, id, isIntact)
          if (!isIntact) return
          killing.mock.restore()
          machine.crash('kill')
        },
      )
    })
    assert.match(master.system?.refusal ?? '', OPEN_END)
  })

  it('continues after a kill with one of two slaves', async () => {
    const { master, scene, slave, third } = await startPair(true)
    await scene.start([third])
    slave.retire()
    master.crash('kill')
    await scene.untilInSync([master, third])
    await scene.send('second')
  })

  for (const isRebooted of [false, true])
    it(`recognizes a ${isRebooted ? 'reboot' : 'kill'} without a boot id`, async () => {
      const { master, scene, slave, third } = await startPair(true)
      const restart = (atMs: number): void => {
        master.crash('kill')
        master.host = { ...master.host, bootId: undefined, bootTime: () => ({ atMs, machine: 'büro 1' }) }
      }
      await scene.start([third])
      restart(1000)
      await scene.untilInSync([master, slave, third])
      slave.retire()
      restart(isRebooted ? 90_000 : 1200)
      if (isRebooted) return scene.untilRefusing([master], OPEN_END)
      await scene.untilInSync([master, third])
      await scene.send('second')
    })

  it('continues with a slave that has lost its disk', async () => {
    const { master, scene, slave } = await startPair(true)
    master.crash('lost')
    slave.loseDisk()
    await scene.untilInSync([master, slave])
    await scene.send('second')
  })

  it('continues when its diverged slave is rebuilt', async () => {
    const { master, runAt, scene, send, slave } = await startPair(true)
    scene.world.network.partition(master.address, slave.address)
    await send('late')
    master.retire()
    await scene.clock.advance(25_000)
    scene.world.network.healAll()
    assert.equal((await runAt(slave, 'broker promote 10.0.0.2:10911')).error, '')
    slave.crash('lost')
    master.configure({ brokerRole: 'SLAVE', brokerId: '2' })
    master.start()
    await scene.untilRefusing([master], /broker rebuild/)
    assert.equal((await runAt(master, 'broker rebuild 10.0.0.1:10911 --yes')).error, '')
    await scene.untilInSync([master, slave])
    await scene.send('second')
  })

  for (const isKilled of [true, false])
    it(`stays held if it cannot save that its end is open, also after a ${isKilled ? 'kill' : 'stop'}`, async ({
      mock,
    }) => {
      const { save } = LogDamage.prototype
      mock.method(LogDamage.prototype, 'save', function (this: LogDamage): void {
        if (this.isEndOpen) throw new Error('no space left on device')
        save.call(this)
      })
      const { master, read, scene, slave, third } = await lostWithPower(false)
      assert.match(master.system?.refusal ?? '', OPEN_END)
      if (isKilled) master.crash('kill')
      else void master.restart()
      await scene.until(() => master.system !== undefined)
      assert.match(master.system?.refusal ?? '', OPEN_END)
      mock.restoreAll()
      await scene.start([master, slave, third])
      assert.deepEqual(await read(), ['first', 'second'])
    })

  for (const crash of ['kill', 'lost'] as const)
    it(`does not trust a lagging slave that has ${crash === 'kill' ? 'started again' : 'kept running, with a raised inSyncReplicas'}`, async () => {
      const { master, read, scene, slave, third } = await startPair(true)
      await scene.start([third])
      await scene.clock.advance(6000)
      scene.world.network.partition(master.address, third.address)
      const old = master.disk.copy()
      await scene.send('second')
      for (const machine of [master, slave]) machine.retire()
      if (crash === 'kill') third.crash('kill')
      else {
        master.crashAs('lost')
        master.configure({ inSyncReplicas: '3' })
      }
      await scene.clock.advance(25_000)
      scene.world.network.healAll()
      master.replaceDisk(old)
      master.start()
      await scene.untilRefusing([master], OPEN_END)
      await scene.start([master, slave, third])
      assert.deepEqual(await read(), ['first', 'second'])
    })

  it('does not trust a slave that it has refused since the start of that slave', async () => {
    const { master, scene, slave, third } = await startPair(true)
    await scene.start([third])
    third.configure({ haSecret: 'other' })
    third.crash('kill')
    await scene.untilRefusing([third], /haSecret/)
    slave.retire()
    master.crash('kill')
    await scene.untilRefusing([master], OPEN_END)
  })

  it('continues by force beside a slave with a later epoch', async () => {
    const { master, runAt, scene, slave } = await startPair(true)
    const old = master.disk.copy()
    master.crash('kill')
    await scene.untilInSync([master, slave])
    await scene.send('second')
    master.retire()
    master.replaceDisk(old)
    master.start()
    await scene.untilRefusing([master], /promote 10.0.0.1:10911 --force/)
    assert.equal((await runAt(master, 'broker promote 10.0.0.1:10911 --force')).error, '')
    assert.equal(brokerOf(master).replication?.isHeld, false)
  })

  it('does not count a refused master as compared', async () => {
    const { master, read, scene, slave } = await startPair(true)
    const old = master.disk.copy()
    await scene.send('second')
    slave.configure({ brokerRole: 'SYNC_MASTER', brokerId: '0' })
    slave.crash('kill')
    await scene.untilRefusing([slave], /set brokerRole=SLAVE/)
    master.retire()
    master.replaceDisk(old)
    master.start()
    await scene.untilRefusing([master], OPEN_END)
    slave.configure({ brokerRole: 'SLAVE', brokerId: '1' })
    void slave.restart()
    await scene.untilInSync([master, slave])
    assert.deepEqual(await read(), ['first', 'second'])
  })

  it('starts alone with waitForAbsentReplicas=false', async () => {
    const { master, scene, slave } = await startPair(true)
    slave.retire()
    master.configure({ waitForAbsentReplicas: 'false' })
    master.crash('kill')
    await scene.until(() => master.system !== undefined)
    assert.equal(master.system?.broker?.role.isSlave, false)
  })

  for (const isConnecting of [true, false])
    it(`is held once with that setting, if a running slave with more ${isConnecting ? 'connects' : 'cannot connect'}`, async () => {
      const { master, read, scene } = await startPair(true)
      const old = master.disk.copy()
      await scene.send('second')
      master.retire()
      master.replaceDisk(old)
      master.configure({ waitForAbsentReplicas: 'false', ...(!isConnecting && { haSecret: 'other' }) })
      master.start()
      if (!isConnecting) return scene.untilRefusing([master], /broker promote/)
      await scene.untilInSync([master])
      assert.deepEqual(await read(), ['first', 'second'])
    })
})

describe('a strict slave that is promoted by its brokerRole', () => {
  /** Only the former master has the message `second`, and is down. */
  async function promoted(brokerRole: string) {
    const pair = await startPair(true)
    const { master, scene, slave } = pair
    const old = slave.disk.copy()
    await scene.send('second')
    for (const machine of [master, slave]) machine.retire()
    slave.replaceDisk(old)
    slave.configure({ brokerRole, brokerId: '0' })
    slave.start()
    await scene.untilRefusing([slave], /the end of its log may be missing.*set-replicas/)
    return pair
  }

  for (const role of ['SYNC_MASTER', 'ASYNC_MASTER']) {
    it(`gets its end from the former master, as ${role}`, async ({ mock }) => {
      const { master, read, scene, slave } = await promoted(role)
      const leave = mock.method(HaSlave.prototype, 'leave')
      master.configure({ brokerRole: 'SLAVE', brokerId: '2' })
      await scene.start([master, slave])
      assert.equal(leave.mock.callCount(), 0)
      await scene.send('third')
      assert.deepEqual(await read(), ['first', 'second', 'third'])
    })

    it(`continues alone after set-replicas, as ${role}`, async () => {
      const { read, runAt, scene, slave } = await promoted(role)
      assert.equal((await runAt(slave, 'broker set-replicas broker-a 1 --yes')).error, '')
      await scene.untilInSync([slave])
      await scene.send('alone')
      assert.deepEqual(await read(), ['first', 'alone'])
    })
  }

  it('keeps the name if the former master returns unchanged', async () => {
    const { master, read, scene, slave } = await promoted('SYNC_MASTER')
    master.start()
    await scene.untilRefusing([master], /set brokerRole=SLAVE/)
    master.configure({ brokerRole: 'SLAVE', brokerId: '2' })
    void master.restart()
    await scene.untilInSync([master, slave])
    assert.deepEqual(await read(), ['first', 'second'])
  })

  it('prints the command with which it continues beside a new slave', async () => {
    const { runAt, scene, slave, third } = await promoted('SYNC_MASTER')
    third.start()
    await scene.untilRefusing([slave], /ternmq broker set-replicas broker-a 2$/)
    assert.equal((await runAt(slave, 'broker set-replicas broker-a 2 --yes')).error, '')
    await scene.untilInSync([slave, third])
    await scene.send('next')
  })
})

describe('a strict master on a store that was stopped cleanly', () => {
  async function stop(scene: NamedGroups, machine: ServerMachine): Promise<void> {
    let isStopped = false
    void machine.system?.close().then(() => {
      isStopped = true
    })
    await scene.until(() => isStopped)
    machine.retire()
  }

  for (const role of ['master', 'slave'] as const)
    it(`steps back for a slave with a later epoch, on an old store of the ${role}`, async () => {
      const { master, read, runAt, scene, send, slave } = await startPair(true)
      const [stale, good] = role === 'master' ? [master, slave] : [slave, master]
      for (const machine of [master, slave]) await stop(scene, machine)
      const old = stale.disk.copy()
      await scene.start([master, slave])
      await scene.send('second')
      for (const machine of [master, slave]) machine.retire()
      stale.replaceDisk(old)
      stale.configure({ brokerRole: 'SYNC_MASTER', brokerId: '0' })
      stale.start()
      await scene.untilRefusing([stale], OPEN_END)
      await send('refused')
      good.configure({ brokerRole: 'SLAVE', brokerId: '1' })
      good.start()
      await scene.untilRefusing([stale], /missing here/)
      const { out } = await scene.run('doctor --json')
      const promote = `broker promote ${good.address}:10911`
      assert.ok(out.includes(promote), out)
      assert.doesNotMatch(out, /diverged|rebuild|set-replicas/)
      assert.ok(!out.includes(`${promote} --force`), out)
      assert.match((await runAt(good, promote)).error, /has not caught up.*add --force/)
      assert.equal((await runAt(good, `${promote} --force`)).error, '')
      stale.configure({ brokerRole: 'SLAVE', brokerId: '2' })
      void stale.restart()
      await scene.untilInSync([master, slave])
      assert.deepEqual(await read(), ['first', 'second'])
    })

  it('continues with one of two slaves, also if it is restarted while it waits', async () => {
    const { master, read, scene, slave, third } = await startPair(true)
    await scene.start([third])
    for (const machine of [slave, third]) machine.retire()
    for (let count = 0; count < 2; count++) {
      await stop(scene, master)
      master.start()
      await scene.untilRefusing([master], OPEN_END)
    }
    await scene.start([master, third])
    await scene.send('second')
    assert.deepEqual(await read(), ['first', 'second'])
  })

  it('continues with a RocketMQ slave', async ({ mock }) => {
    const { master, scene, slave, third } = await startPair(true, { haRocketmqPeers: '10.0.0.1,10.0.0.3' })
    mockRocketmq(mock)
    await scene.start([third])
    slave.retire()
    await scene.send('second')
    await stop(scene, master)
    master.start()
    await scene.untilRefusing([master], OPEN_END)
    await scene.untilInSync([master, third])
    await scene.send('third')
  })

  it('keeps the offsets that were committed at its slave', async () => {
    const { master, scene, slave } = await startPair(true, { slaveReadEnable: 'true' })
    const queue = { consumerGroup: 'billing', topic: 'orders', queueId: '0' }
    const ask = ({ address }: ServerMachine, code: number, extFields: Record<string, string>) =>
      scene.asClient((client) => client.admin.ask(`${address}:10911`, { code, extFields }))
    const commit = (at: ServerMachine, commitOffset: string) =>
      ask(at, RequestCode.UPDATE_CONSUMER_OFFSET, { ...queue, commitOffset })
    await scene.run('group create billing')
    await commit(master, '0')
    await stop(scene, master)
    await commit(slave, '1')
    await stop(scene, slave)
    master.start()
    await scene.untilRefusing([master], OPEN_END)
    await scene.start([master, slave])
    assert.equal((await ask(master, RequestCode.QUERY_CONSUMER_OFFSET, queue)).extFields.offset, '1')
  })

  it('continues alone after set-replicas', async () => {
    const { master, runAt, scene, slave } = await startPair(true)
    slave.retire()
    void master.restart()
    await scene.untilRefusing([master], /set-replicas broker-a 1$/)
    assert.equal((await runAt(master, 'broker set-replicas broker-a 1 --yes')).error, '')
    await scene.untilInSync([master])
    await scene.send('alone')
  })

  for (const first of ['empty', 'lagging', 'lagging and used'])
    it(`gives advice for a later epoch, if its first slave is ${first}`, async () => {
      const { master, scene, slave, third } = await startPair(true)
      await scene.start([third])
      third.retire()
      await stop(scene, master)
      const old = master.disk.copy()
      await scene.start([master, slave])
      await scene.send('second')
      for (const machine of [master, slave]) machine.retire()
      master.replaceDisk(old)
      if (first === 'empty') third.replaceDisk()
      master.start()
      third.start()
      await scene.clock.advance(15_000)
      assert.equal(brokerOf(master).replication?.isHeld, first === 'empty')
      const isUsed = first === 'lagging and used'
      if (isUsed) await scene.send('other')
      slave.start()
      if (isUsed) await scene.untilRefusing([slave], /on an old copy.*promote 10.0.0.2:10911 --force/)
      else await scene.untilRefusing([master], /promote 10.0.0.2:10911\. /)
    })
})

describe('a slave that has got its lost end back', () => {
  it('is not held after a kill and a promotion', async () => {
    const { master, runAt, scene, slave } = await startPair(false)
    const { damage } = brokerOf(slave).store
    damage.isEndOpen = true
    damage.save()
    slave.crash('kill')
    await scene.untilInSync([slave])
    await scene.clock.advance(6000)
    master.retire()
    slave.crash('kill')
    await scene.until(() => slave.system !== undefined)
    assert.equal((await runAt(slave, 'broker promote 10.0.0.2:10911')).error, '')
    await scene.untilInSync([slave])
    await scene.send('second')
  })
})

describe('a slave of a RocketMQ master', () => {
  it('asks again for the end of the log', async ({ mock }) => {
    const { scene, third } = await startPair(false, { haRocketmqPeers: '10.0.0.1,10.0.0.3' })
    mockRocketmq(mock)
    const silence = mock.method(GroupRequests.prototype, 'logEndAt', async () => undefined)
    third.start()
    await scene.until(() => third.system?.broker?.replication?.isMasterUp === true)
    const { replication } = brokerOf(third)
    assert(replication instanceof SlaveReplication)
    await scene.clock.advance(1000)
    assert.equal(replication.hasCaughtUp, false)
    silence.mock.restore()
    await scene.until(() => replication.hasCaughtUp)
  })
})

describe('the number of replicas', () => {
  it('survives a promotion, falls only by the command, and rises with the next slave', async () => {
    const { master, read, runAt, scene, send, slave } = await startPair(true)
    assert.match((await runAt(master, 'broker set-replicas broker-a 1 --yes')).error, /First stop the slaves/)
    assert.match((await runAt(master, 'broker set-replicas broker-a 3 --yes')).error, /start another slave/)
    master.retire()
    assert.match((await runAt(slave, 'broker promote 10.0.0.2:10911')).out, /is a SYNC_MASTER/)
    assert.equal(brokerOf(slave).replication?.replicaCount, 2)
    assert.match(await send('held'), /FLUSH_SLAVE_TIMEOUT/)

    assert.equal((await runAt(slave, 'broker set-replicas broker-a 1 --yes')).error, '')
    await scene.send('alone')
    assert.deepEqual(await read(), ['first', 'held', 'alone'])
    slave.crash('kill')
    await scene.untilInSync([slave])
    await scene.send('still alone')

    master.configure({ brokerRole: 'SLAVE', brokerId: '2' })
    await scene.start([master])
    master.retire()
    assert.match(await send('late'), /FLUSH_SLAVE_TIMEOUT/)
  })
})

describe('a slave whose disk is nearly full', () => {
  async function fill(isStrict: boolean) {
    const pair = await startPair(isStrict)
    const { master, scene, send, slave } = pair
    slave.retire()
    slave.configure({ cleanFileForciblyEnable: 'true' })
    await scene.start([slave])
    while (brokerOf(master).store.log.end < 3 * FILE_BYTES) await send(scene.world.random.bytes(100_000))
    slave.disk.space = () => ({ totalBytes: 1e9, freeBytes: 1.3e8 })
    await scene.clock.advance(40_000)
    assert.ok(brokerOf(slave).store.needsSpace)
    return pair
  }

  it('names its master to clients after a start without space', async () => {
    const { scene, slave } = await startPair(true)
    slave.retire()
    slave.disk.space = () => ({ totalBytes: 1e9, freeBytes: 5e7 })
    slave.start()
    await scene.until(() => slave.system?.broker?.replication?.status().masterAddress === '10.0.0.1:10911')
    assert.match(brokerOf(slave).replication?.status().self.problem ?? '', /full/)
  })

  it('deletes only what its master has deleted, if it is strict', async () => {
    const { master, scene, slave } = await fill(true)
    assert.equal(brokerOf(slave).store.log.minOffset, 0)
    await brokerOf(master).store.log.files.deleteFirst()
    await scene.clock.advance(30_000)
    assert.equal(brokerOf(slave).store.log.minOffset, FILE_BYTES)
  })

  it('is not in sync after a deletion otherwise, and is promoted only by force, also after a restart', async () => {
    const { master, runAt, scene, slave } = await fill(false)
    assert.ok(brokerOf(slave).store.log.minOffset > 0)
    assert.equal(brokerOf(slave).replication?.status().self.isInSync, false)
    assert.match((await scene.run('doctor --json')).out, /its disk was full/)
    assert.match((await runAt(slave, 'broker promote 10.0.0.2:10911 --force')).error, /its disk was full/)
    master.retire()
    slave.crash('kill')
    await scene.until(() => slave.system !== undefined)
    assert.match((await runAt(slave, 'broker promote 10.0.0.2:10911')).error, /its disk was full/)
    assert.equal((await runAt(slave, 'broker promote 10.0.0.2:10911 --force')).error, '')
  })
})
