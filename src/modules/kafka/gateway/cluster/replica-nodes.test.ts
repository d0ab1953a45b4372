import assert from 'node:assert/strict'
import { it } from 'node:test'
import { PeerCalls } from '../../../../cluster/peer-calls.ts'
import { TestNamesrv } from '../../../../cluster/test-kit/test-namesrv.ts'
import { ReplicaNodes } from './replica-nodes.ts'

for (const isSlave of [false, true])
  it(`the nodes of a ${isSlave ? 'slave' : 'master'} are asked for again after a disk error`, async () => {
    const { clock, log } = new TestNamesrv().host
    let readCount = 0
    const readStatus = (): never => {
      readCount++
      throw new Error('EIO: i/o error, read')
    }
    const nodes = new ReplicaNodes({
      history: { epoch: -1 },
      clock,
      former: new Map(),
      log,
      own: { host: '10.0.0.1', port: 9092 },
      cluster: {
        role: isSlave ? 'follower' : 'leader',
        slavesAtStart: [],
        nodes: readStatus,
        get leaderAddress() {
          return readStatus()
        },
        calls: new PeerCalls(clock, { invoke: () => assert.fail('no other broker is known') }),
      },
    })
    for (let round = 0; round < 2; round++) {
      nodes.tick()
      await clock.settle()
    }
    assert.equal(readCount, 2)
    assert.equal(nodes.list().nodes.length, 1)
  })
