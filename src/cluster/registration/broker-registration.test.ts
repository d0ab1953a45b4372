import assert from 'node:assert/strict'
import { it, type TestContext } from 'node:test'
import { MqError } from '../../base/errors.ts'
import { ModuleFixture } from '../../modules/test-kit/module-fixture.ts'
import { decodeRegisterBrokerBody } from '../../protocol/body/register-broker-body.ts'
import { encodeTopicRouteData } from '../../protocol/body/topic-route-data.ts'
import type { RemotingCommand } from '../../protocol/frame/remoting-command.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { BrokerRegistration } from './broker-registration.ts'
import { GROUP_NAME_FILE } from './group-name.ts'
import { NameClaim } from './name-claim.ts'

const NAMESRV = '10.0.0.9:9876'
const OTHER = '10.0.0.2:10911'

const response = (code: number, body: Buffer = Buffer.alloc(0)): RemotingCommand => ({
  code,
  opaque: 0,
  flag: 1,
  language: 0,
  version: 0,
  extFields: {},
  body,
  remark: undefined,
})

/** The route of a broker's own topic, with this master. */
function routeTo(master: string | undefined): RemotingCommand {
  if (master === undefined) return response(17)
  const brokerAddrs = new Map([[0, master]])
  const brokerDatas = [{ cluster: 'C', brokerName: 'broker-a', brokerAddrs, enableActingMaster: false }]
  const route = { brokerDatas, queueDatas: [], filterServerTable: new Map() }
  return response(0, encodeTopicRouteData(route, 'strict'))
}

it('BrokerRegistration soon detects that another broker of its name has registered at the same time', async (t) => {
  const test = ModuleFixture.open()
  t.after(() => test.close())
  // as with RocketMQ's NameServers, the last broker to register gets the name
  let holder: string | undefined
  const client = {
    connected: () => undefined,
    invoke: async (address: string, { code }: { readonly code: number }) => {
      if (address === OTHER) return response(3)
      if (code === RequestCode.REGISTER_BROKER) holder = OTHER
      return code === RequestCode.GET_ROUTEINFO_BY_TOPIC ? routeTo(holder) : response(0)
    },
  }
  const claim = new NameClaim(test.broker, client)
  const settings = {
    namesrvAddrs: [NAMESRV],
    periodMs: 30_000,
    haServerAddr: '',
    history: { wasAccepted: false },
  }
  const registration = new BrokerRegistration(test.broker, { client, claim, settings })
  assert.equal(await registration.start(), 1)
  assert.equal(claim.registrationProblem, undefined)
  await test.clock.advance(1000)
  assert.match(claim.registrationProblem ?? '', /another broker at 10\.0\.0\.2:10911/)
  await registration.stop()
})

it('BrokerRegistration names the missing setting if a NameServer requires a signature', async (t) => {
  const test = ModuleFixture.open()
  t.after(() => test.close())
  const warn = t.mock.method(test.broker.host.log, 'warn')
  const client = { connected: () => undefined, invoke: async () => response(16) }
  const claim = new NameClaim(test.broker, client)
  const settings = {
    namesrvAddrs: [NAMESRV],
    periodMs: 30_000,
    haServerAddr: '',
    history: { wasAccepted: false },
  }
  const registration = new BrokerRegistration(test.broker, { client, claim, settings })
  assert.equal(await registration.start(), 0)
  assert.match(
    JSON.stringify(warn.mock.calls.map((call) => call.arguments)),
    /innerClientAuthenticationCredentials/,
  )
  await registration.stop()
})

it('BrokerRegistration registers again when a broker that had taken its entry is gone', async (t) => {
  const test = ModuleFixture.open()
  t.after(() => test.close())
  let holder: string | undefined
  let registrations = 0
  const client = {
    connected: () => undefined,
    invoke: async (
      _address: string,
      { code, extFields }: { code: number; extFields?: Record<string, string> },
    ) => {
      if (code === RequestCode.REGISTER_BROKER)
        [holder, registrations] = [extFields?.brokerAddr, registrations + 1]
      // as RocketMQ's NameServers, it keeps the version of a broker that is in no route
      if (code === RequestCode.QUERY_DATA_VERSION) return { ...response(0), extFields: { changed: 'false' } }
      return code === RequestCode.GET_ROUTEINFO_BY_TOPIC ? routeTo(holder) : response(0)
    },
  }
  const claim = new NameClaim(test.broker, client)
  const settings = {
    namesrvAddrs: [NAMESRV],
    periodMs: 30_000,
    haServerAddr: '',
    history: { wasAccepted: false },
  }
  const registration = new BrokerRegistration(test.broker, { client, claim, settings })
  await registration.start()
  await test.clock.advance(100_000)
  assert.equal(registrations, 1)
  holder = undefined
  await test.clock.advance(100_000)
  assert.deepEqual([holder, registrations], [claim.ownAddress, 2])
  await registration.stop()
})

/** The registrations of a slave, as numbers of topics, at a NameServer with or without its master. */
async function slaveRegistrations(t: TestContext, hasMaster: boolean, silent?: string) {
  const test = ModuleFixture.open({ settings: { isSlave: true, brokerId: 1 } })
  t.after(() => test.close())
  const counts: number[] = []
  const client = {
    connected: () => undefined,
    invoke: async (address: string, command: { readonly code: number; readonly body?: Buffer }) => {
      if (address === silent) {
        await new Promise<void>((resolve) => test.clock.after(3000, resolve))
        throw new MqError('timeout', 'no response in time')
      }
      if (command.code === RequestCode.REGISTER_BROKER) {
        const form = { compressed: false, bodyCrc32: 0, brokerVersion: 0 }
        const { topics } = decodeRegisterBrokerBody(command.body ?? Buffer.alloc(0), form)
        counts.push(topics.topicConfigTable.size)
        return { ...response(0), extFields: { masterAddr: OTHER, haServerAddr: '10.0.0.2:10912' } }
      }
      if (command.code !== RequestCode.GET_ROUTEINFO_BY_TOPIC) return response(0)
      const brokerAddrs = new Map(hasMaster ? [[0, OTHER]] : [[2, '10.0.0.3:10911']])
      const brokerDatas = [{ cluster: 'C', brokerName: 'broker-a', brokerAddrs, enableActingMaster: false }]
      return response(
        0,
        encodeTopicRouteData({ brokerDatas, queueDatas: [], filterServerTable: new Map() }, 'strict'),
      )
    },
  }
  const claim = new NameClaim(test.broker, client)
  const namesrvAddrs = silent === undefined ? [NAMESRV] : [silent, NAMESRV]
  const settings = { namesrvAddrs, periodMs: 30_000, haServerAddr: '', history: { wasAccepted: false } }
  const registration = new BrokerRegistration(test.broker, { client, claim, settings })
  await test.clock.advanceUntilSettled(registration.start(), 10_000)
  const startMs = test.clock.monoMs()
  const master = await test.clock.advanceUntilSettled(registration.findMaster(), 10_000)
  const tookMs = test.clock.monoMs() - startMs
  await test.clock.advanceUntilSettled(registration.stop(), 10_000)
  assert.equal(await registration.findMaster(), undefined)
  return { counts, master, tookMs }
}

it('BrokerRegistration of a slave sends its topics only while there is no master', async (t) => {
  const withMaster = await slaveRegistrations(t, true)
  assert.deepEqual(withMaster.counts, [0, 0])
  assert.deepEqual(withMaster.master, { address: OTHER, haServerAddr: '10.0.0.2:10912' })
  const alone = await slaveRegistrations(t, false)
  assert.equal(alone.counts.length, 1)
  assert.ok((alone.counts[0] ?? 0) > 0)
  assert.equal(alone.master, undefined)
})

it('BrokerRegistration soon finds the master of a slave although a NameServer does not respond', async (t) => {
  const { master, tookMs } = await slaveRegistrations(t, true, '10.0.0.8:9876')
  assert.deepEqual(master, { address: OTHER, haServerAddr: '10.0.0.2:10912' })
  assert.ok(tookMs < 500, `${tookMs} ms`)
})

it('BrokerRegistration stores the name of the group once if the role changes during the write', async (t) => {
  const test = ModuleFixture.open()
  t.after(() => test.close())
  const warn = t.mock.method(test.broker.host.log, 'warn')
  const client = { connected: () => undefined, invoke: async () => response(0) }
  const claim = new NameClaim(test.broker, client)
  const settings = { namesrvAddrs: [], periodMs: 30_000, haServerAddr: '', history: { wasAccepted: false } }
  const roles = [1, 2].map(() => new BrokerRegistration(test.broker, { client, claim, settings }))
  await Promise.all(roles.map((role) => role.start()))
  const stopped = Promise.all(roles.map((role) => role.stop()))
  await test.clock.advance(1000)
  await stopped
  const { host, store } = test.broker
  assert.equal(GROUP_NAME_FILE.in(host.disk, store.settings.rootDir).inspect().verdict?.kind, 'same')
  assert.deepEqual(warn.mock.calls, [])
})
