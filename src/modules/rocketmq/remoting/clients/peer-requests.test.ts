import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { VirtualClock } from '../../../../base/host/simulated/virtual-clock.ts'
import { PeerCalls } from '../../../../cluster/peer-calls.ts'
import { EMPTY_BODY } from '../../../../protocol/frame/remoting-command.ts'
import { NO_KAFKA_NODES } from '../../../../protocol/model/kafka-nodes.ts'
import { KAFKA_CALL, KAFKA_NODES } from '../../../../protocol/peer/kafka-calls.ts'
import type { PeerCall } from '../../../../protocol/peer/peer-call.ts'
import { GRPC_CALL, GRPC_ROUTE } from '../../model/bodies/grpc-calls.ts'
import { ask } from '../test-kit/test-request.ts'
import { peerHandlers } from './peer-requests.ts'

const [address, bytes] = ['10.0.0.7:5', Buffer.from('bytes')]
const KAFKA = { address, user: 'app', timeoutMs: 9, frame: bytes }

/** Returns calls that reach their own handlers, and the requests as text. */
function looped(): { calls: PeerCalls; sent: string[] } {
  const sent: string[] = []
  const calls: PeerCalls = new PeerCalls(new VirtualClock(0), {
    invoke: async (_, { body = EMPTY_BODY, code, extFields = {} }) => {
      sent.push(`${code} ${JSON.stringify(extFields)} ${body}`)
      const response = await ask(peerHandlers(calls), code, { fields: extFields, body })
      const head = { code: 0, opaque: 0, flag: 1, language: 0, version: 0, remark: undefined }
      return { ...head, extFields: {}, body: response.body ?? EMPTY_BODY }
    },
  })
  return { calls, sent }
}

describe('calls between gateways', () => {
  it('arrive unchanged, with the codes and fields of 0.2.0', async () => {
    const { calls, sent } = looped()
    const check = async <Call, Result>(kind: PeerCall<Call, Result>, call: Call, result: Result) => {
      calls.serve(kind, (got) => {
        assert.deepEqual(got, call)
        return result
      })
      assert.deepEqual(await calls.forward('b:1', kind, call, 1), result)
    }
    await check(
      GRPC_ROUTE,
      { topic: 't', creates: true },
      { isSlave: true, ports: undefined, topic: undefined },
    )
    await check(GRPC_CALL, { method: 'SendMessage', address, queueId: 2, body: bytes }, Buffer.from('a'))
    await check(KAFKA_NODES, 7, { nodes: [], ownId: 1, leaderId: 2 })
    await check(KAFKA_CALL, KAFKA, Buffer.from('b'))
    assert.deepEqual(sent, [
      '31023 {"topic":"t","create":"true"} ',
      '31024 {"method":"SendMessage","address":"10.0.0.7:5","queueId":"2"} bytes',
      '31025 {"epoch":"7"} ',
      '31026 {"address":"10.0.0.7:5","user":"app","timeoutMs":"9"} bytes',
    ])
  })

  it('reach the new gateway when the old one ends late, and none after that', async () => {
    const { calls } = looped()
    const endOld = calls.serve(KAFKA_CALL, () => Buffer.from('old'))
    const endNew = calls.serve(KAFKA_CALL, () => Buffer.from('new'))
    endOld()
    assert.equal(String(await calls.forward('b:1', KAFKA_CALL, KAFKA, 1)), 'new')
    endNew()
    await assert.rejects(calls.forward('b:1', KAFKA_CALL, KAFKA, 1), { kind: 'notSupported' })
    assert.deepEqual(await calls.forward('b:1', KAFKA_NODES, -1, 1), NO_KAFKA_NODES)
  })
})
