import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { addressesFor } from './client-addresses.ts'

const at = (host: string): { host: string; port: number } => ({ host, port: 8081 })
const GROUP = { addresses: [at('10.0.0.1'), at('10.0.0.2'), at('10.0.0.3')], running: at('10.0.0.2') }

function hostsFor(language: string, version: string, local = '10.0.0.9', route = GROUP): string {
  return addressesFor(route, { language, version, local: at(local) })
    .map(({ host }) => host)
    .join()
}

describe('addressesFor', () => {
  it('gives all members to clients that can choose among them', () => {
    assert.equal(hostsFor('JAVA', '5.2.2'), '10.0.0.1,10.0.0.2,10.0.0.3')
    assert.equal(hostsFor('HTTP', '1.0.8'), 'ipv4:10.0.0.1,10.0.0.2,10.0.0.3')
    assert.equal(hostsFor('HTTP', '1.0.8', '10.0.0.3'), 'ipv4:10.0.0.3,10.0.0.1,10.0.0.2')
  })

  it('gives the others the member at their access point, or else one that runs', () => {
    assert.equal(hostsFor('DOTNET', '5.2.0', '10.0.0.3'), '10.0.0.3')
    assert.equal(hostsFor('RUST', '5.0.0'), '10.0.0.2')
    assert.equal(hostsFor('HTTP', '1.1.0'), '10.0.0.2')
  })

  it('leaves a single address as it is', () => {
    assert.equal(
      hostsFor('HTTP', '1.0.8', '', { addresses: [at('10.0.0.1')], running: at('10.0.0.1') }),
      '10.0.0.1',
    )
  })
})
