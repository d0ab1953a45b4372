import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { FaultyDisk } from '../../../../base/host/simulated/faulty-disk.ts'
import { testHost } from '../../../../broker/test-kit/broker-fixture.ts'
import { batchOf, produceOf } from '../../test-kit/test-batches.ts'
import { TestKafka } from '../../test-kit/test-kafka.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { PRODUCE } from './produce-api.ts'

const UNCOPIED = -ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND

/** `results` gets the offset of each batch, or its negative error code. */
async function opened(t: TestContext, options: Parameters<typeof TestKafka.open>[1] = {}) {
  const kafka = await TestKafka.open(t, options)
  kafka.test.topic('orders')
  const results: number[] = []
  const send = (batch: Buffer, acks = -1) =>
    void kafka.client.ask(PRODUCE, produceOf('orders', [batch], { acks })).then(({ topics }) => {
      for (const { baseOffset, errorCode } of topics[0]?.partitions ?? [])
        results.push(errorCode === 0 ? baseOffset : -errorCode)
    })
  const after = async (ms: number) => {
    await kafka.test.clock.advance(ms)
    return results
  }
  return { kafka, store: kafka.test.broker.store, send, after }
}

describe('a batch whose slave hangs', () => {
  async function waiting(t: TestContext) {
    const scene = await opened(t)
    const stored = (end: number) => scene.store.confirmUncopied(end)
    const rule = { waits: true, stored, lacksSlaves: false, copiedEnd: () => 0 }
    scene.store.copyRule = rule
    const batch = batchOf(['a'], { producerId: 7, epoch: 0, sequence: 0 })
    scene.send(batch)
    assert.deepEqual(await scene.after(10_000), [])
    return { ...scene, rule, batch }
  }

  it('succeeds when the slave has its last byte, and so does its repetition', async (t) => {
    const { after, batch, rule, send, store } = await waiting(t)
    send(batch)
    rule.copiedEnd = () => store.log.end - 1
    assert.deepEqual(await after(100), [])
    rule.copiedEnd = () => store.log.end
    assert.deepEqual(await after(100), [0, 0])
  })

  it('fails at the timeout of its request', async (t) => {
    const { after } = await waiting(t)
    assert.deepEqual(await after(19_900), [])
    assert.deepEqual(await after(200), [UNCOPIED])
  })

  it('fails when the connection of the slave ends', async (t) => {
    const { after, rule } = await waiting(t)
    rule.lacksSlaves = true
    assert.deepEqual(await after(100), [UNCOPIED])
  })

  it('fails when the broker gets another role', async (t) => {
    const { after, store } = await waiting(t)
    store.copyRule = undefined
    assert.deepEqual(await after(100), [UNCOPIED])
  })

  it('does not delay a stop', async (t) => {
    const { after, kafka } = await waiting(t)
    void kafka.gateway.drain()
    assert.deepEqual(await after(100), [UNCOPIED])
  })
})

it('a batch waits for a disk that hangs until the timeout of its request', async (t) => {
  const { clock } = testHost()
  const disk = new FaultyDisk({ clock })
  const { after, send } = await opened(t, {
    host: testHost(disk, clock),
    store: { flushDiskType: 'SYNC_FLUSH' },
  })
  let resume = (): void => undefined
  const hanging = new Promise<void>((resolve) => {
    resume = resolve
  })
  disk.delay(
    ({ kind, path }) => kind === 'datasync' && path.includes('/commitlog/'),
    () => hanging,
  )
  send(batchOf(['first']))
  assert.deepEqual(await after(15_000), [])
  send(batchOf(['second']), 1)
  assert.deepEqual(await after(15_100), [-ErrorCode.REQUEST_TIMED_OUT])
  resume()
  assert.deepEqual(await after(100), [-ErrorCode.REQUEST_TIMED_OUT, 1])
})
