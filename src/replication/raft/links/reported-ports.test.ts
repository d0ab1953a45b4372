import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SeededRandom } from '../../../base/host/simulated/seeded-random.ts'
import { JsonFields } from '../../../protocol/json/json-fields.ts'
import { clientJson, portsJson, readClient, readPorts } from './reported-ports.ts'

const ENDS = { local: { host: 'a', port: 1 }, remote: { host: 'b', port: 2 } }
const BUILT_IN = {
  grpc: { address: 'a:1', directAddress: 'b:2', servesRelayed: true },
  kafka: { address: 'c:3', directAddress: '', servesRelayed: false },
}

function received(content: object): JsonFields {
  return JsonFields.ofBody(Buffer.from(JSON.stringify(content)), 'test')
}

describe('the ports of a member', () => {
  it('have the form of release 0.2.0', () => {
    const old = { grpcAddress: 'a:1', directGrpcAddress: 'b:2', hasGrpc: true, kafkaAddress: 'c:3' }
    assert.equal(JSON.stringify(portsJson(BUILT_IN)), JSON.stringify(old))
    assert.deepEqual(readPorts(received(old)), BUILT_IN)
    assert.deepEqual(clientJson({ ...ENDS, protocol: 'grpc' }), { ...ENDS, isGrpc: true })
    assert.equal(JSON.stringify(clientJson(ENDS)), JSON.stringify(ENDS))
  })

  it('arrive unchanged for any protocol', () => {
    const random = new SeededRandom(1)
    const text = (): string => random.bytes(1 + (random.u32() % 8)).toString('latin1')
    for (let round = 0; round < 100; round++) {
      const later = text()
      const ports = {
        ...BUILT_IN,
        [later]: { address: text(), directAddress: text(), servesRelayed: round % 2 === 0 },
      }
      assert.deepEqual(readPorts(received(portsJson(ports))), ports)
      for (const protocol of [undefined, 'grpc', later])
        assert.deepEqual(readClient(received(clientJson({ ...ENDS, protocol }))), { ...ENDS, protocol })
    }
  })
})
