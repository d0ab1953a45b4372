import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { VirtualClock } from '#ternmq/base/host/simulated/virtual-clock.ts'
import { rocketmqModel } from '#ternmq/modules/rocketmq/model/rocketmq-model.ts'
import { clientChannelOf } from '#ternmq/modules/rocketmq/remoting/clients/client-requests.ts'
import type { ClientCalls } from '#ternmq/modules/rocketmq/remoting/clients/connections.ts'
import { endTransactionHandlers } from '#ternmq/modules/rocketmq/remoting/send/end-transaction.ts'
import { ModuleFixture } from '#ternmq/modules/test-kit/module-fixture.ts'
import { SerializeType } from '#ternmq/protocol/frame/frame.ts'
import { HeaderScan } from '#ternmq/protocol/frame/header-scan.ts'
import {
  decodeCommand,
  encodeCommand,
  type RemotingCommand,
} from '#ternmq/protocol/frame/remoting-command.ts'
import type { Response } from '#ternmq/protocol/frame/request.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { decodeMessage } from '#ternmq/protocol/message/message-codec.ts'
import type { RemotingConnection } from '#ternmq/remoting/remoting-connection.ts'
import { testHost } from '#ternmq/store/test-kit/test-store.ts'
import { type FrameVector, frameVectors } from './vectors.ts'

const CAPTURE_MS = 1_795_223_413_000
const ADDRESS = { host: '127.0.0.2', port: 30_911 }
const GROUP = 'PG'

/** Offsets in the log, which differ in this run. */
const PLACES = new Set(['commitLogOffset', 'tranStateTableOffset', 'offsetMsgId'])

interface Half {
  readonly group?: string
  readonly topic?: string
  readonly queueId?: number
  readonly body?: Buffer
  readonly properties?: Readonly<Record<string, string>>
}

/** A broker that replaces the captured one, with the half message of a frame. */
class Replay {
  readonly clientRequests: Parameters<ClientCalls['sendOneway']>[1][] = []
  readonly test = ModuleFixture.open({
    host: testHost(undefined, new VirtualClock(CAPTURE_MS)),
    settings: { brokerClusterName: 'GoldenCluster', advertised: ADDRESS, storeHost: ADDRESS },
    store: { commitLogFileBytes: 1024 * 1024 },
  })

  async prepare({
    group = GROUP,
    topic = 'T_TRAN',
    queueId = 0,
    body,
    properties = {},
  }: Half): Promise<number> {
    const channels = {
      sendOneway: (_: number, command: (typeof this.clientRequests)[number]) =>
        this.clientRequests.push(command),
      invoke: () => assert.fail('a producer gets only one-way requests'),
      close: () => undefined,
    }
    this.test.channelOf = (connectionId) => clientChannelOf(channels, connectionId, this.test.broker.settings)
    this.test.topic(topic)
    this.test.produce(group)
    const sent = { ...properties, TRAN_MSG: 'true', PGROUP: group }
    return this.test.send({ topic, queueId, body: body ?? 'm', sysFlag: 4, properties: sent })
  }

  /**
   * Handles a captured END_TRANSACTION for the half message of this run.
   * @returns the response code
   */
  async end(captured: RemotingCommand, commitLogOffset: number): Promise<number> {
    const extFields = {
      ...captured.extFields,
      commitLogOffset: String(commitLogOffset),
      tranStateTableOffset: '0',
    }
    const frame = encodeCommand({ code: captured.code, opaque: 1, extFields }, SerializeType.JSON)
    const header = new HeaderScan()
    header.read(frame, 8, frame.length, SerializeType.JSON)
    let code = -1
    const respond = (_: number, response: Response) => {
      code = response.code ?? 0
    }
    const connection = {
      respond,
      onWaitStart: () => undefined,
      onWaitEnd: () => undefined,
    } as RemotingConnection
    endTransactionHandlers(this.test.broker)[RequestCode.END_TRANSACTION]?.(connection, header, 0, 0)
    await this.test.clock.settle()
    return code
  }
}

function captured(code: number, part: FrameVector['part']): FrameVector[] {
  return frameVectors().filter((vector) => vector.requestCode === code && vector.part === part)
}

describe('captured transactions', () => {
  it('END_TRANSACTION of every client has the same effect and response code', async () => {
    const responses = captured(RequestCode.END_TRANSACTION, 'response')
    const requests = captured(RequestCode.END_TRANSACTION, 'request')
    assert.ok(requests.length >= 8, `${requests.length} frames`)
    for (const vector of requests) {
      const command = decodeCommand(vector.frame)
      const { producerGroup = '', commitOrRollback } = command.extFields
      const replay = new Replay()
      const offset = await replay.prepare({ group: producerGroup })
      const code = await replay.end(command, offset)
      const response = responses.find(({ pair }) => pair === vector.pair)
      assert.equal(code, response?.decoded.code ?? 0, vector.name)
      assert.deepEqual(await replay.test.bodies('T_TRAN'), commitOrRollback === '8' ? ['m'] : [], vector.name)
      assert.equal(
        replay.test.broker.feature(rocketmqModel).transactions.count,
        commitOrRollback === '0' ? 1 : 0,
        vector.name,
      )
      await replay.test.close()
    }
  })

  it('CHECK_TRANSACTION_STATE has the same contents for the same message', async () => {
    const requests = captured(RequestCode.CHECK_TRANSACTION_STATE, 'request')
    assert.ok(requests.length >= 3, `${requests.length} frames`)
    for (const vector of requests) {
      const theirs = decodeMessage(vector.body)
      const { MSG_REGION: _, CLUSTER: __, TRACE_ON: ___, ...given } = Object.fromEntries(theirs.properties)
      const { REAL_TOPIC = '', REAL_QID, PGROUP = '', TRANSACTION_CHECK_TIMES: ____, ...properties } = given
      const replay = new Replay()
      await replay.prepare({
        group: PGROUP,
        topic: REAL_TOPIC,
        queueId: Number(REAL_QID),
        body: theirs.body,
        properties,
      })
      await replay.test.clock.advance(30_000)
      const [request] = replay.clientRequests
      const fields = (all: Readonly<Record<string, string>>): unknown[] =>
        Object.entries(all)
          .map(([name, value]) => (PLACES.has(name) ? [name] : [name, value]))
          .sort()
      assert.deepEqual(fields(request?.extFields ?? {}), fields(vector.decoded.extFields ?? {}), vector.name)
      const ours = decodeMessage(request?.body ?? Buffer.alloc(0))
      for (const name of ['topic', 'queueId', 'sysFlag', 'flag', 'preparedTransactionOffset'] as const)
        assert.equal(ours[name], theirs[name], `${name} of ${vector.name}`)
      assert.deepEqual([...ours.properties].sort(), [...theirs.properties].sort(), vector.name)
      assert.deepEqual(ours.body, theirs.body)
      await replay.test.close()
    }
  })
})
