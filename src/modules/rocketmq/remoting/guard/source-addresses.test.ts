import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { originProof } from '../../../../protocol/frame/origin.ts'
import { SourceAddresses } from './source-addresses.ts'

const remote = { host: '10.0.0.1', port: 5000 }

function sourceOf(key: string | undefined, address: string, proof?: string) {
  return new SourceAddresses(key).of({ remote, origin: { via: 'dashboard', address, proof } })
}

describe('an address that another machine states', () => {
  it('counts only with a proof for this address and this connection', () => {
    assert.deepEqual(sourceOf('key', '10.0.0.9', originProof('key', '10.0.0.9', remote)), { ip: '10.0.0.9' })
    for (const proof of [
      originProof('key', '10.0.0.8', remote),
      originProof('key', '10.0.0.9', { ...remote, port: 5001 }),
      originProof('key', '10.0.0.9', { ...remote, host: '10.0.0.2' }),
      originProof('other', '10.0.0.9', remote),
      '',
      undefined,
    ])
      assert.deepEqual(sourceOf('key', '10.0.0.9', proof), { ip: '10.0.0.1', claimed: '10.0.0.9' })
    assert.deepEqual(sourceOf(undefined, '10.0.0.9'), { ip: '10.0.0.1', claimed: '10.0.0.9' })
  })

  it('is that machine, if it is a loopback address', () => {
    assert.deepEqual(sourceOf('key', '127.0.0.1', originProof('key', '127.0.0.1', remote)), {
      ip: '10.0.0.1',
    })
  })
})
