import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MqError } from '../../../base/errors.ts'
import { SeededRandom } from '../../../base/host/simulated/seeded-random.ts'
import { Packer, Unpacker } from '../model/packing.ts'
import { QueueMessage } from '../model/queue-message.ts'
import { QueueState } from '../model/queue-state.ts'
import { applyChanges } from './changes.ts'
import { packMessage, unpackMessage } from './message-record.ts'
import { listedTargets, Targets } from './targets.ts'

/** As in stores of format 6. */
const MESSAGE = Buffer.from(
  '05ac02020700 01 0a00000000000700000009 0105 0b 8001 0178 02c3a4 010163 0168 006264'.replaceAll(' ', ''),
  'hex',
)
const ENTRY = Buffer.from(
  '010902040301 62 02012f00010164 03070171 050700 0a0501 020704 02 0108 07070003 02 06070006 030801 72 0408 08010174'.replaceAll(
    ' ',
    '',
  ),
  'hex',
)

function applied(bytes: Buffer) {
  const [state, texts] = [new QueueState(), [] as string[]]
  const apply = (text: string) => void texts.push(text)
  applyChanges(
    new Unpacker(bytes),
    state,
    new Map([[1, { kind: 1, apply, clear() {}, checkpointItems: () => [] }]]),
  )
  return { state, texts }
}

function unpacked(buffer: Buffer, queueId?: number) {
  const message = new QueueMessage()
  unpackMessage({ buffer, bodyAt: 0, bodyEnd: buffer.length }, message, queueId)
  return message.copy()
}

describe('the records of the queues', () => {
  it('keep the format of a message', () => {
    const message = unpacked(MESSAGE)
    const { body, exchange, format, head, key, moreKeys, priority, storedMs, ttlMs } = message
    assert.deepEqual(
      [format, priority, ttlMs, storedMs, exchange, key, moreKeys, `${head}`, `${body}`],
      [1, 5, 10, 64, 'x', 'ä', ['c'], 'h', 'bd'],
    )
    const named = [...listedTargets(new Unpacker(MESSAGE))].map(
      ({ level, queueId }) => [queueId, level, unpacked(MESSAGE, queueId).note] as const,
    )
    assert.deepEqual(named.flat(), [300, 2, 1, 7, 0, 9])
    const targets = new Targets()
    for (const target of named) targets.add(...target)
    const shared = packMessage(new Packer(), message, targets, 300)
    assert.equal(
      shared.buffer.toString('hex', 0, shared.end),
      MESSAGE.toString('hex').replace(/006264$/, '02ac02'),
    )
    const { buffer, end } = packMessage(new Packer(), message, targets)
    assert.deepEqual(buffer.subarray(0, end), MESSAGE)
  })

  it('keep the format of an entry', () => {
    const { state, texts } = applied(ENTRY)
    const [queue, ...others] = state.all()
    const list = queue?.listAt(0)
    assert.deepEqual(
      [state.nextQueueId, state.doubtedEnd, state.lossEpoch, state.shiftMs, state.bootMark],
      [9, 2, 4, -2, 'b'],
    )
    assert.deepEqual([queue?.id, queue?.name, others, texts], [7, 'q', [], ['t']])
    assert.deepEqual(queue?.shape, { space: '/', lifetime: 'durable', isAutoDelete: true, details: 'd' })
    assert.deepEqual(
      [list?.bytes, list?.mark, list?.mayExpire, list?.returns],
      [10, 5, true, new Map([[3, 2]])],
    )
    assert.deepEqual(list?.rangesFrom(0, 9), [3, 4, 5, 6])
  })

  it('are read or refused if they are cut or changed', () => {
    const random = new SeededRandom(1)
    let refused = 0
    for (let round = 0; round < 4000; round++) {
      const [whole, read] = round % 2 === 0 ? [MESSAGE, unpacked] : [ENTRY, applied]
      const bytes = Buffer.from(whole.subarray(0, random.u32() % (2 * whole.length)))
      bytes[random.u32() % whole.length] = random.u32()
      try {
        read(bytes)
      } catch (error) {
        assert.ok(error instanceof MqError && error.kind === 'badRecord', bytes.toString('hex'))
        refused++
      }
    }
    assert.ok(refused > 1000)
  })
})
