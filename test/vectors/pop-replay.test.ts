import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { VirtualClock } from '#ternmq/base/host/simulated/virtual-clock.ts'
import { decodeAssignments } from '#ternmq/modules/rocketmq/model/bodies/query-assignment.ts'
import { TestGateway } from '#ternmq/modules/rocketmq/remoting/test-kit/test-gateway.ts'
import { decodeMessageRequestModeTable } from '#ternmq/protocol/body/message-request-mode.ts'
import { decodeCommand, type RemotingCommand } from '#ternmq/protocol/frame/remoting-command.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { decodeMessages } from '#ternmq/protocol/message/message-codec.ts'
import { testHost } from '#ternmq/store/test-kit/test-store.ts'
import { type FrameVector, frameVectors } from './vectors.ts'

const GROUP = 'CG_POP_j5'

/** Fields whose values differ in each run. */
const OWN = new Set(['popTime', 'reviveQid'])

/** Returns the frames of one scenario and client in the order of the capture. */
function captured(client: string, scenario: string, code: number): FrameVector[] {
  return frameVectors().filter(
    ({ name, requestCode }) => name.startsWith(`${client}/${scenario}/`) && requestCode === code,
  )
}

function fieldsOf(fields: Readonly<Record<string, string>> | null | undefined): unknown[] {
  return Object.entries(fields ?? {})
    .map(([name, value]) => (OWN.has(name) ? [name] : [name, value]))
    .sort()
}

/**
 * Opens a broker with the messages of the captured one: those in the response of the pop, and two
 * earlier ones.
 */
async function captureAgain(t: TestContext, bornMs: number, bodies: RemotingCommand): Promise<TestGateway> {
  const gateway = await TestGateway.open({
    host: testHost(undefined, new VirtualClock(bornMs)),
    store: { commitLogFileBytes: 64 * 1024 },
    settings: { brokerClusterName: 'GoldenCluster' },
  })
  t.after(() => gateway.close())
  gateway.test.topic('T_POP')
  gateway.test.broker.groups.getOrCreate(GROUP)
  const { offsets } = gateway.test.broker
  for (const { body, queueId, queueOffset } of decodeMessages(bodies.body)) {
    const { nextOffset } = gateway.test.broker.store.queues.queue(
      gateway.test.broker.store.topic('T_POP'),
      queueId,
    )
    for (let i = nextOffset; i < queueOffset; i++)
      await gateway.test.send({ topic: 'T_POP', queueId, body: 'before' })
    if (nextOffset < queueOffset) offsets.of(GROUP, 'T_POP').commit(queueId, queueOffset)
    await gateway.test.send({ topic: 'T_POP', queueId, body })
  }
  return gateway
}

describe('captured pop requests', () => {
  it('POP_MESSAGE, ACK_MESSAGE and CHANGE_MESSAGE_INVISIBLETIME get responses with the same fields', async (t) => {
    const [request, response] = captured('java-5.3.3-json', 'pop-consume', RequestCode.POP_MESSAGE)
    assert.ok(request && response)
    const command = decodeCommand(request.frame)
    const expected = decodeCommand(response.frame)
    const gateway = await captureAgain(t, Number(command.extFields.bornTime), expected)
    const client = await gateway.connect()
    const { response: popped } = await client.ask(command.code, command.extFields)
    assert.equal(popped?.code, expected.code)
    assert.equal(popped.remark, expected.remark)
    const sorted = (command: RemotingCommand): unknown[] =>
      fieldsOf({
        ...command.extFields,
        // the first queue of a pop is chosen at random
        startOffsetInfo: (command.extFields.startOffsetInfo ?? '').split(';').sort().join(';'),
        msgOffsetInfo: (command.extFields.msgOffsetInfo ?? '').split(';').sort().join(';'),
      })
    assert.deepEqual(sorted(popped), sorted(expected))
    const bodies = (command: RemotingCommand): string[] =>
      decodeMessages(command.body).map(
        ({ body, queueId, queueOffset }) => `${queueId} ${queueOffset} ${body}`,
      )
    assert.deepEqual(bodies(popped).sort(), bodies(expected).sort())

    for (const code of [RequestCode.ACK_MESSAGE, RequestCode.CHANGE_MESSAGE_INVISIBLETIME]) {
      const [sent, expected] = captured('java-5.3.3-json', 'pop-consume', code)
      assert.ok(sent && expected)
      const { extFields } = decodeCommand(sent.frame)
      // the captured handle with the time of the pop in this run
      const extraInfo = (extFields.extraInfo ?? '').replace(/ \d{13} /, ` ${popped.extFields.popTime} `)
      const reply = await client.ask(code, { ...extFields, extraInfo })
      assert.equal(reply.response?.code, expected.decoded.code)
      assert.deepEqual(fieldsOf(reply.response.extFields), fieldsOf(expected.decoded.extFields))
    }
    await client.pass(10_200)
    const rest = await client.ask(command.code, { ...command.extFields, bornTime: '0' })
    assert.equal(
      decodeMessages(rest.response?.body ?? Buffer.alloc(0)).length,
      1,
      'the message with the shorter invisible time',
    )
  })

  it('POP_MESSAGE works with a binary header, which has only 16 bits of the code; RocketMQ refuses it', async (t) => {
    const [request] = captured('java-5.3.3-rocketmq-serialization', 'pop-consume', 3442)
    const [, response] = captured('java-5.3.3-json', 'pop-consume', RequestCode.POP_MESSAGE)
    assert.ok(request && response)
    const command = decodeCommand(request.frame)
    const gateway = await captureAgain(t, Number(command.extFields.bornTime), decodeCommand(response.frame))
    const client = await gateway.connect()
    const { response: popped } = await client.ask(
      3442,
      { ...command.extFields, consumerGroup: GROUP },
      { serializeType: 1 },
    )
    assert.equal(popped?.code, 0)
  })

  it('request modes are set, listed and applied', async (t) => {
    const gateway = await TestGateway.open()
    t.after(() => gateway.close())
    const client = await gateway.connect()
    const [set] = captured('rocketmq-tools-5.3.3', 'setConsumeMode-pop', RequestCode.SET_MESSAGE_REQUEST_MODE)
    assert.ok(set)
    const ask = async (vector: FrameVector): Promise<RemotingCommand | undefined> => {
      const { body, code, extFields } = decodeCommand(vector.frame)
      return (await client.ask(code, extFields, { body })).response
    }
    const refused = await ask(set)
    assert.deepEqual([refused?.code, refused?.remark], [17, 'topic[T_POP] not exist'])
    gateway.test.topic('T_POP')
    const [query, assignment] = captured('java-5.3.3-json', 'pop-consume', RequestCode.QUERY_ASSIGNMENT)
    assert.ok(query && assignment)
    gateway.test.consume(GROUP, ['T_POP'], 1, 0)
    const clientId = 'client-1'
    const assigned = async (): Promise<string[]> => {
      const { body, code } = decodeCommand(query.frame)
      const own = Buffer.from(body.toString().replace(/"clientId":"[^"]*"/, `"clientId":"${clientId}"`))
      const { response } = await client.ask(code, {}, { body: own })
      return decodeAssignments(response?.body ?? Buffer.alloc(0))
        .map(({ messageQueue, mode }) => `${mode} ${messageQueue.brokerName} ${messageQueue.queueId}`)
        .sort()
    }
    const expected = decodeAssignments(assignment.body).map(
      ({ messageQueue, mode }) => `${mode} ${messageQueue.brokerName} ${messageQueue.queueId}`,
    )
    assert.deepEqual(await assigned(), expected.sort())
    assert.equal((await ask(set))?.code, 0)
    assert.deepEqual(await assigned(), ['POP broker-a -1'])
    const [all, table] = captured(
      'slave-broker-5.3.3',
      'slave-sync',
      RequestCode.GET_ALL_MESSAGE_REQUEST_MODE,
    )
    assert.ok(all && table)
    const modes = decodeMessageRequestModeTable((await ask(all))?.body ?? Buffer.alloc(0))
    const setting = decodeMessageRequestModeTable(table.body).get('T_POP')?.get(GROUP)
    assert.deepEqual(modes.get('T_POP')?.get(GROUP), setting)
  })
})
