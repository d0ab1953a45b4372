import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { ask as askHandler } from '../test-kit/test-request.ts'
import { roleHandlers } from './role-requests.ts'

describe('roleHandlers', () => {
  const calls: unknown[] = []
  const done = { isDone: true, notes: ['note'] }
  const roles = {
    promote: async (isForced: boolean) => {
      calls.push(isForced)
      return done
    },
    handOver: (address: string) => void calls.push(address),
    setReplicas: (count: number) => void calls.push(count),
    hasSlaveAt: (ip: string) => ip === '10.0.0.2',
    leaveMaster: () => 7,
    isMember: (proof: string) => proof === 'right',
    rebuild: async (isForced: boolean) => {
      calls.push(isForced)
      return done
    },
  }
  const ask = async (code: number, extFields: Record<string, string>, isAllowed = true): Promise<unknown> => {
    const response = await askHandler(
      roleHandlers(roles, () => isAllowed),
      code,
      { fields: extFields },
    )
    return response.body && JSON.parse(String(response.body))
  }

  it('pass requests on, and return the progress', async () => {
    assert.deepEqual(await ask(RequestCode.TERN_PROMOTE_SLAVE, { isForced: 'true' }), done)
    assert.equal(await ask(RequestCode.TERN_HAND_OVER, { slaveAddress: '10.0.0.2:10911' }), undefined)
    assert.deepEqual(await ask(RequestCode.TERN_REBUILD_SLAVE, {}), done)
    await ask(RequestCode.TERN_SET_REPLICAS, { count: '2' })
    assert.deepEqual(calls, [true, '10.0.0.2:10911', false, 2])
  })

  it('let a slave take over without users, as it has proved that it belongs to the cluster', async () => {
    const handOver = (ip: string): unknown =>
      askHandler(
        roleHandlers(roles, () => false),
        RequestCode.TERN_HAND_OVER,
        { fields: { slaveAddress: '10.0.0.2:10911' }, peer: { id: 1, address: `${ip}:40000` } },
      )
    await handOver('10.0.0.2')
    await assert.rejects(async () => handOver('10.0.0.3'), { kind: 'noPermission' })
  })

  it('let a slave leave its master if the successor knows the secret, or may change settings', async () => {
    const leave = async (proof: string, isAllowed: boolean): Promise<unknown> => {
      const handlers = roleHandlers(roles, () => isAllowed)
      const fields = { master: '10.0.0.1:10911', proof }
      return (await askHandler(handlers, RequestCode.TERN_LEAVE_MASTER, { fields })).extFields
    }
    for (const [proof, isAllowed] of [
      ['right', false],
      ['', true],
    ] as const)
      assert.deepEqual(await leave(proof, isAllowed), { logEnd: '7' })
    await assert.rejects(() => leave('wrong', false), { kind: 'noPermission' })
  })

  it('refuse clients that may not change settings', async () => {
    for (const code of [
      RequestCode.TERN_PROMOTE_SLAVE,
      RequestCode.TERN_HAND_OVER,
      RequestCode.TERN_REBUILD_SLAVE,
      RequestCode.TERN_SET_REPLICAS,
    ])
      await assert.rejects(() => ask(code, {}, false), { kind: 'noPermission' })
  })
})
