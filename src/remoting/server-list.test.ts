import assert from 'node:assert/strict'
import { it } from 'node:test'
import { MqError } from '../base/errors.ts'
import { VirtualClock } from '../base/host/simulated/virtual-clock.ts'
import { ISOLATED_FIELD } from '../protocol/frame/group-state.ts'
import { EMPTY_BODY, type RemotingCommand } from '../protocol/frame/remoting-command.ts'
import { ServerList } from './server-list.ts'

const unused = { invoke: () => assert.fail('unexpected request') }

it('ServerList asks the next server after a failure or a short time, and keeps the one that responds', async () => {
  const clock = new VirtualClock(0)
  const skipped: string[] = []
  const onSkipped = (address: string): number => skipped.push(address)
  const servers = new ServerList(['silent', 'refusing', 'good'], { clock, client: unused, onSkipped })
  const ask = (address: string): Promise<string> => {
    if (address === 'silent') return new Promise(() => undefined)
    return address === 'good' ? Promise.resolve(address) : Promise.reject(new Error('no'))
  }
  assert.equal(await clock.advanceUntilSettled(servers.firstSuccess(ask), 1000), 'good')
  assert.equal(clock.monoMs(), 300)
  assert.deepEqual(skipped, ['silent', 'refusing'])
  assert.equal(servers.current, 'good')
  assert.equal(await servers.firstSuccess(ask), 'good')
  assert.equal(clock.timerCount, 0)
})

it('ServerList fails when all servers have failed, and takes a late response', async () => {
  const clock = new VirtualClock(0)
  const servers = new ServerList(['slow', 'refusing'], { clock, client: unused, onSkipped: () => undefined })
  const ask = (slow: () => string) => async (address: string) => {
    if (address === 'refusing') throw new MqError('connectionLost', 'refused')
    await new Promise<void>((resolve) => clock.after(2000, resolve))
    return slow()
  }
  assert.equal(await clock.advanceUntilSettled(servers.firstSuccess(ask(() => 'late')), 3000), 'late')
  const failing = ask(() => {
    throw new MqError('timeout', 'no response')
  })
  await assert.rejects(clock.advanceUntilSettled(servers.firstSuccess(failing), 3000), { kind: 'timeout' })
})

it('ServerList asks the next server after an isolated one, which still responds if no other does', async () => {
  const clock = new VirtualClock(0)
  const silent = new Set<string>()
  const invoke = async (address: string): Promise<RemotingCommand> => {
    if (silent.has(address)) await new Promise(() => undefined)
    const extFields = address === 'isolated' ? { [ISOLATED_FIELD]: 'true' } : {}
    return {
      code: 0,
      language: 0,
      version: 0,
      opaque: 0,
      flag: 1,
      remark: address,
      extFields,
      body: EMPTY_BODY,
    }
  }
  const servers = new ServerList(['isolated', 'good'], {
    clock,
    client: { invoke },
    onSkipped: () => undefined,
  })
  assert.equal((await servers.invoke({ code: 105 })).remark, 'good')
  silent.add('good')
  assert.equal((await clock.advanceUntilSettled(servers.invoke({ code: 105 }), 1000)).remark, 'isolated')
})

it('ServerList leaves a server once, although several of its responses ask for that', async () => {
  const servers = new ServerList(['a', 'b'], {
    clock: new VirtualClock(0),
    client: unused,
    onSkipped: assert.fail,
  })
  await Promise.all([0, 1].map(() => servers.firstSuccess(async () => undefined).then(() => servers.skip())))
  assert.equal(servers.current, 'b')
})
