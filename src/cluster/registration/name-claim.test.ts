import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { MqError } from '../../base/errors.ts'
import { ModuleFixture } from '../../modules/test-kit/module-fixture.ts'
import { encodeBrokerMemberGroup } from '../../protocol/body/cluster-info.ts'
import { encodeTopicRouteData } from '../../protocol/body/topic-route-data.ts'
import type { RemotingCommand } from '../../protocol/frame/remoting-command.ts'
import { Request } from '../../protocol/frame/request.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { NameClaim } from './name-claim.ts'

const NAMESRV = '10.0.0.9:9876'
const OWN = '127.0.0.1:10911'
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

/** Returns the claim of broker-a, with a RocketMQ NameServer where `holder` has the name. */
function claimOf(
  t: TestContext,
  world: { holder: string | undefined; other: (code: number) => RemotingCommand },
) {
  const test = ModuleFixture.open()
  t.after(() => test.close())
  /** The NameServer's list of rejected brokers. */
  const noted = new Set<string | undefined>()
  /** Fields of the requests to the other broker. */
  const sent: (Readonly<Record<string, string | undefined>> | undefined)[] = []
  const claim = new NameClaim(test.broker, {
    invoke: async (address, { code, extFields }) => {
      if (code === RequestCode.PUT_KV_CONFIG) noted.add(extFields?.key)
      if (code === RequestCode.DELETE_KV_CONFIG) noted.delete(extFields?.key)
      if (address === OTHER) {
        sent.push(extFields)
        return world.other(code)
      }
      if (world.holder === undefined) return response(17)
      const brokerAddrs = new Map([[0, world.holder]])
      const brokerDatas = [{ cluster: 'C', brokerName: 'broker-a', brokerAddrs, enableActingMaster: false }]
      return response(
        0,
        encodeTopicRouteData({ brokerDatas, queueDatas: [], filterServerTable: new Map() }, 'strict'),
      )
    },
  })
  return { claim, noted, sent, test }
}

const serving = (brokerName: string, address: string): RemotingCommand => {
  const brokerAddrs = new Map(brokerName === 'broker-a' ? [[0, address]] : [])
  return response(0, encodeBrokerMemberGroup({ cluster: 'C', brokerName: 'broker-a', brokerAddrs }))
}

describe('NameClaim', () => {
  it('does not register as long as it runs if another broker with the name responds, even one of RocketMQ', async (t) => {
    for (const other of [() => serving('broker-a', OTHER), () => response(3)]) {
      const world = { holder: OTHER as string | undefined, other }
      const { claim, noted } = claimOf(t, world)
      assert.equal(await claim.isFree(NAMESRV), false)
      assert.deepEqual([...noted], [OWN], 'the NameServer lists it for tools')
      assert.match(
        claim.registrationProblem ?? '',
        /another broker at 10\.0\.0\.2:10911 has the same name broker-a/,
      )
      assert.equal(claim.conflict, OTHER)
      // the NameServer is restarted, and the other broker registers again within half a minute
      world.holder = undefined
      assert.equal(await claim.isFree(NAMESRV), false)
      world.other = () => {
        throw new MqError('connectionLost', 'gone')
      }
      assert.equal(await claim.isFree(NAMESRV), false, 'the other broker may be restarting')
      assert.match(claim.registrationProblem ?? '', /then restart it/)
      assert.equal(await claimOf(t, world).claim.isFree(NAMESRV), true, 'after a restart it gets the name')
      await claim.leave()
      assert.deepEqual([...noted], [])
    }
  })

  it('registers again when a former master that has taken the name is gone', async (t) => {
    const world = { holder: OTHER as string | undefined, other: () => serving('broker-a', OTHER) }
    const { claim } = claimOf(t, world)
    claim.registered(NAMESRV)
    assert.equal(await claim.isFree(NAMESRV), false)
    world.other = () => {
      throw new MqError('connectionLost', 'gone')
    }
    claim.regain(OTHER)
    assert.equal(await claim.isFree(NAMESRV), true)
    assert.equal(claim.registrationProblem, undefined)
  })

  it('lets the other broker register first after both were restarted', async (t) => {
    const world = { holder: OTHER as string | undefined, other: () => serving('broker-a', OTHER) }
    const { claim, test } = claimOf(t, world)
    assert.equal(await claim.isFree(NAMESRV), false)
    await test.clock.settle()
    world.holder = undefined
    const again = new NameClaim(test.broker, { invoke: async () => response(17) })
    assert.equal(await again.isFree(NAMESRV), false)
    assert.match(again.registrationProblem ?? '', /not registered yet: .* 10\.0\.0\.2:10911/)
    await test.clock.advance(30_000)
    assert.equal(again.registrationProblem, undefined)
    assert.equal(await again.isFree(NAMESRV), true)
    again.registered(NAMESRV)
    await test.clock.settle()
    const third = new NameClaim(test.broker, { invoke: async () => response(17) })
    assert.equal(await third.isFree(NAMESRV), true, 'it had the name itself before')
  })

  it('does not wait for a broker that had the name and is a slave now', async (t) => {
    const world = { holder: OTHER as string | undefined, other: () => serving('broker-a', OTHER) }
    const { claim, test } = claimOf(t, world)
    assert.equal(await claim.isFree(NAMESRV), false)
    await test.clock.settle()
    world.holder = undefined
    const slave = (code: number): RemotingCommand =>
      code === RequestCode.GET_BROKER_CONFIG
        ? response(0, Buffer.from('brokerName=broker-a\nbrokerRole=SLAVE\n'))
        : response(
            0,
            encodeBrokerMemberGroup({ cluster: 'C', brokerName: 'broker-a', brokerAddrs: new Map() }),
          )
    const invoke = async (address: string, { code }: { readonly code: number }): Promise<RemotingCommand> =>
      address === OTHER ? slave(code) : response(17)
    assert.equal(await new NameClaim(test.broker, { invoke }).isFree(NAMESRV), true, 'after a restart')
    world.other = slave as typeof world.other
    assert.equal(await claim.isFree(NAMESRV), true, 'without a restart')
  })

  it('registers if the address now belongs to a RocketMQ broker with another name', async (t) => {
    for (const [name, isFree] of [
      ['broker-b', true],
      ['broker-a', false],
    ] as const) {
      const other = (code: number): RemotingCommand =>
        code === RequestCode.GET_BROKER_CONFIG
          ? response(0, Buffer.from(`brokerName=${name}\n`))
          : response(3)
      const { claim } = claimOf(t, { holder: OTHER, other })
      assert.equal(await claim.isFree(NAMESRV), isFree)
    }
  })

  it('registers when a RocketMQ broker that had the name has become a slave', async (t) => {
    let settings = 'brokerName=broker-a\nbrokerRole=ASYNC_MASTER\nbrokerId=0\n'
    const other = (code: number): RemotingCommand =>
      code === RequestCode.GET_BROKER_CONFIG ? response(0, Buffer.from(settings)) : response(3)
    const world = { holder: OTHER as string | undefined, other }
    const { claim } = claimOf(t, world)
    assert.equal(await claim.isFree(NAMESRV), false)
    world.holder = undefined
    settings = 'brokerName=broker-a\nbrokerRole=SLAVE\nbrokerId=3\n'
    assert.equal(await claim.isFree(NAMESRV), true)
  })

  it('registers if the address is its own, or now belongs to a broker with another name', async (t) => {
    const cases: [string, () => RemotingCommand][] = [
      [OWN, () => response(0)],
      [OTHER, () => serving('broker-b', OTHER)],
      // a former address of this broker
      [OTHER, () => serving('broker-a', OWN)],
    ]
    for (const [holder, other] of cases) {
      const { claim } = claimOf(t, { holder, other })
      assert.equal(await claim.isFree(NAMESRV), true)
      assert.equal(claim.registrationProblem, undefined)
    }
  })

  it('responds to other brokers that it has the name, and remembers the last one for a while', async (t) => {
    const { claim, test } = claimOf(t, { holder: OWN, other: () => response(0) })
    assert.ok(!(await asked(claim)).includes(OWN), 'it has no name before it is registered')
    assert.equal(claim.conflict, undefined)
    claim.registered(NAMESRV)
    assert.ok((await asked(claim)).includes(OWN))
    await test.clock.settle()
    assert.equal(claim.conflict, OTHER)
    assert.equal(claim.registrationProblem, undefined)
    await test.clock.advance(90_000)
    assert.equal(claim.conflict, undefined)
  })

  it('ends the conflict at the other broker when it stops', async (t) => {
    const refused = claimOf(t, { holder: OTHER, other: () => serving('broker-a', OTHER) })
    await refused.claim.isFree(NAMESRV)
    assert.equal(refused.sent.at(-1)?.isStopping, undefined)
    await refused.claim.leave()
    assert.equal(refused.sent.at(-1)?.isStopping, 'true')

    const { claim, test } = claimOf(t, { holder: OWN, other: () => response(0) })
    claim.registered(NAMESRV)
    await asked(claim)
    await test.clock.settle()
    await asked(claim, { isStopping: 'true', brokerAddr: '10.0.0.3:10911' })
    assert.equal(claim.conflict, OTHER, 'a different broker was stopped')
    await asked(claim, { isStopping: 'true' })
    assert.equal(claim.conflict, undefined)
  })

  it('names the NameServer that refuses it, and those where it is registered', async (t) => {
    const { claim } = claimOf(t, { holder: OTHER, other: () => serving('broker-a', OTHER) })
    await claim.isFree(NAMESRV)
    assert.match(claim.registrationProblem ?? '', /not registered with NameServer 10\.0\.0\.9:9876, so/)
    claim.registered('127.0.0.1:9876')
    assert.equal(claim.registrationProblem, undefined)
  })

  it('detects that another broker has taken the name while this process was suspended', async (t) => {
    const { claim, test } = claimOf(t, { holder: OTHER, other: () => serving('broker-a', OTHER) })
    claim.registered(NAMESRV)
    await asked(claim)
    await test.clock.settle()
    assert.match(
      claim.registrationProblem ?? '',
      /another broker at 10\.0\.0\.2:10911 has the same name broker-a/,
    )
  })
})

/** Returns the response of the claim to the broker at `OTHER`, which requests the name. */
async function asked(claim: NameClaim, fields: Readonly<Record<string, string>> = {}): Promise<string> {
  const extFields = { clusterName: 'C', brokerName: 'broker-a', brokerId: '0', brokerAddr: OTHER, ...fields }
  const command = { ...response(0), code: RequestCode.GET_BROKER_MEMBER_GROUP, extFields }
  const request = new Request(command, { id: 1, address: '10.0.0.2:40000' })
  const reply = await claim.handlers()[RequestCode.GET_BROKER_MEMBER_GROUP]?.(request)
  return reply?.body?.toString() ?? ''
}
