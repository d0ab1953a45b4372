import assert from 'node:assert/strict'
import { it } from 'node:test'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import type { Random } from '#ternmq/base/host.ts'
import { AMQP_HEADER, SASL_HEADER } from '#ternmq/modules/amqp/amqp10/codec/protocol-headers.ts'
import { TestAmqp10Client } from '#ternmq/modules/amqp/amqp10/test-kit/test-client.ts'
import {
  consuming,
  type Field,
  flow,
  frame,
  producing,
  transactionId,
  transfer,
  valued,
} from '#ternmq/modules/amqp/amqp10/test-kit/test-frames.ts'
import { TestAmqp } from '#ternmq/modules/amqp/amqp091/test-kit/test-amqp.ts'
import { amqpModel } from '#ternmq/modules/amqp/model/amqp-model.ts'
import { damaged, oneOf } from './drawn-frames.ts'

const ROUNDS = Number(process.env.FUZZ_ROUNDS ?? 60)
const SEED = Number(process.env.FUZZ_SEED ?? 1)

const OPENING = [
  frame('saslInit', ['PLAIN', Buffer.from('\0a\0b')]),
  AMQP_HEADER,
  frame('open', ['a', null, 512]),
]
const SESSION = [
  frame('begin', [null, 0, 5, 5]),
  producing(0, ['target', 'q']),
  producing(1, ['coordinator']),
  consuming(2, ['source', 'q']),
  transfer(0, valued(['declare']), { handle: 1 }),
  flow(2, 5),
]
const OUTCOMES: readonly Field[] = [
  null,
  ['accepted'],
  ['released'],
  ['rejected'],
  ['modified', true],
  ['received'],
]

it('random frames of AMQP 1.0 cause no internal error, and leave nothing behind', async (t) => {
  const [amqp, random] = [await TestAmqp.open(t), new SeededRandom(SEED)]
  const { queues } = amqp.test.broker
  const { vhosts } = amqp.test.broker.feature(amqpModel)
  for (let round = 0; round < ROUNDS; round++) {
    await drawnVisit(amqp, random)
    await amqp.pass(1)
    const held = [...queues.all()]
      .map((queue) => queues.statusOf(queue))
      .filter(({ consumers, unacked }) => consumers + unacked > 0)
    assert.deepEqual(
      [round, amqp.errors, held, [...vhosts.connections()].length, amqp.gateway.connectionCount],
      [round, [], [], 0, 0],
    )
  }
  assert.ok(queues.totals.redelivered > 0 && queues.totals.acked > 0)
  assert.equal(amqp.budget.memory.usedBytes, 0)
})

async function drawnVisit(amqp: TestAmqp, random: Random): Promise<void> {
  const client = new TestAmqp10Client(await amqp.socket())
  const steps = Array.from({ length: 20 }, (_, id) => drawnStep(random, id + 1))
  client.write(SASL_HEADER)
  for (const each of [...OPENING, ...SESSION, ...steps.flat(), frame('close')].slice(
    0,
    randomBelow(random, 80),
  )) {
    client.write(randomBelow(random, 30) === 0 ? damaged(random, each) : each)
    if (randomBelow(random, 3) === 0) await amqp.clock.advance(randomBelow(random, 5))
  }
  client.connection.destroy()
}

function drawnStep(random: Random, id: number): Buffer[] {
  const flag = (): boolean => randomBelow(random, 2) === 0
  const [body, outcome] = [valued('x'.repeat(randomBelow(random, 1000))), oneOf(random, OUTCOMES)]
  const state: Field =
    randomBelow(random, 5) === 0 ? ['transactionalState', transactionId(1), outcome] : outcome
  const node = [
    oneOf(random, ['q', 'q', 'topic://t', '>', '/exchanges/none', null]),
    randomBelow(random, 2),
    null,
    null,
    randomBelow(random, 5) === 0,
  ]
  return oneOf(random, [
    [transfer(id, body, { state, isSettled: flag() })],
    [
      transfer(id, body.subarray(0, 4), { hasMore: true }),
      transfer(id, body.subarray(4), { isAborted: flag() }),
    ],
    [flow(2, randomBelow(random, 20), { window: randomBelow(random, 20), isDrain: flag() })],
    [frame('disposition', [true, randomBelow(random, 3), randomBelow(random, 9), flag(), state])],
    [transfer(id, valued(['discharge', transactionId(1), flag()]), { handle: 1 })],
    [frame('detach', [0, flag()]), producing(0, ['target', ...node])],
    [
      frame('detach', [2, flag()]),
      consuming(2, oneOf<Field>(random, [['source', ...node], ['source', 'q'], null])),
    ],
    [frame('end'), ...SESSION],
  ])
}
