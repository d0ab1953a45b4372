import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { describe, it } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import type { ReplicaStatus } from '#ternmq/protocol/body/replication-status.ts'
import { encodeReport } from '#ternmq/replication/stream/ha-frame.ts'
import { until } from '../harness/eventually.ts'
import { TestSystem } from '../harness/test-system.ts'

describe('the lag of a slave', () => {
  it('is the age of the first message that it has not reported, also within a message', async (t) => {
    const system = await TestSystem.start(t)
    const producer = (await system.client()).producer()
    const statusOf = (): ReplicaStatus | undefined => system.broker?.replication?.status().slaves[0]
    const store = system.broker?.store ?? assert.fail()
    await producer.send({ topic: 'orders', body: 'first' })
    const firstEnd = store.log.end
    await pause(300)
    await producer.send({ topic: 'orders', body: 'second' })
    // a slave of RocketMQ that copies nothing after it has connected
    const slave = connect(system.brokerAddress.port + 1, '127.0.0.1').resume()
    t.after(() => slave.destroy())
    await once(slave, 'connect')
    slave.write(encodeReport(0))
    await until(() => statusOf() !== undefined)
    const all = statusOf()
    assert.ok(all && all.lagMs >= 300, JSON.stringify(all))
    assert.equal(all.lagBytes, store.log.end)
    slave.write(encodeReport(firstEnd - 50))
    await until(() => statusOf()?.logEnd === firstEnd - 50)
    const second = statusOf()
    assert.ok(second && second.lagMs <= all.lagMs - 200, JSON.stringify([all, second]))
    slave.write(encodeReport(store.log.end))
    await until(() => statusOf()?.lagBytes === 0)
    assert.equal(statusOf()?.lagMs, 0)
  })
})
