import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { SILENT_LOG } from '../../base/silent-log.ts'
import { ClusterUsers } from './cluster-users.ts'
import type { HttpRequester } from './http-requester.ts'

const ANN = { accessKey: 'ann', secretKey: 'of-ann' }
const LOCAL = { address: '127.0.0.1' } as HttpRequester
const REMOTE = { address: '192.0.2.7' } as HttpRequester

function started(hasUsers: boolean, isInsecureOpen = false) {
  const clock = new VirtualClock(0)
  const cluster = { hasUsers, isDown: false, secret: ANN.secretKey, checkCount: 0 }
  const users = new ClusterUsers(
    { clock, log: SILENT_LOG },
    { hasUsers, isInsecureOpen },
    {
      hasUsers: async () => (cluster.isDown ? Promise.reject(new Error('down')) : cluster.hasUsers),
      async accepts({ secretKey }) {
        cluster.checkCount++
        return secretKey === cluster.secret
      },
    },
  )
  const isRightAfter = async (ms: number): Promise<boolean> => {
    await clock.advance(ms)
    users.isStillRight(ANN, LOCAL.address)
    await clock.settle()
    return users.isStillRight(ANN, LOCAL.address)
  }
  return { cluster, isRightAfter, users }
}

describe('the users of a remote cluster', () => {
  it('if there are none, only this machine is admitted, also while the cluster is down', async () => {
    const { cluster, users } = started(false)
    for (const isDown of [false, true]) {
      cluster.isDown = isDown
      assert.equal(await users.needsLogin(LOCAL), false)
      await assert.rejects(users.needsLogin(REMOTE), { kind: 'noPermission' })
    }
    assert.equal(await started(false, true).users.needsLogin(REMOTE), false)
  })

  it('must log in from the time that a broker has them', async () => {
    const { cluster, users } = started(false)
    for (const hasUsers of [true, false]) {
      cluster.hasUsers = hasUsers
      assert.equal(await users.needsLogin(LOCAL), true)
    }
    await assert.rejects(users.logIn(ANN, LOCAL.address), { kind: 'busy' })
  })

  it('keep their login while the cluster is down, and lose it with their secret', async () => {
    const { cluster, isRightAfter, users } = started(true)
    assert.equal(await users.logIn(ANN, LOCAL.address), ANN)
    assert.deepEqual([await isRightAfter(14_000), cluster.checkCount], [true, 1])
    cluster.isDown = true
    assert.equal(await isRightAfter(15_000), true)
    Object.assign(cluster, { isDown: false, secret: 'another' })
    assert.equal(await isRightAfter(15_000), false)
  })
})
