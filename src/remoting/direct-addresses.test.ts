import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { encodeListing, LISTING_FIELD, type ListedBroker } from '../protocol/frame/broker-listing.ts'
import { decodeCommand, encodeCommand } from '../protocol/frame/remoting-command.ts'
import { DirectAddresses } from './direct-addresses.ts'

async function learn(direct: DirectAddresses, ...brokers: ListedBroker[]): Promise<void> {
  const end = { host: '10.0.0.1', port: 1 }
  const extFields = { [LISTING_FIELD]: encodeListing(brokers) }
  const invoke = async () => decodeCommand(encodeCommand({ code: 0, opaque: 1, extFields }))
  await direct.invoke({ local: end, remote: end, invoke }, { code: 0 }, 1)
}

describe('DirectAddresses', () => {
  it('falls back to the address of clients, unless that is loopback', async () => {
    const direct = new DirectAddresses()
    await learn(direct, { address: 'lb:1', direct: 'n0:2' }, { address: '127.0.0.1:1', direct: 'n1:2' })
    assert.deepEqual(
      ['lb:1', '127.0.0.1:1', 'other:1'].map((address) => direct.addressesToTry(address)),
      [['n0:2', 'lb:1'], ['n1:2'], ['other:1']],
    )
  })

  it('keeps an address until another process registers without it', async () => {
    const [direct, address] = [new DirectAddresses(), 'localhost:1']
    await learn(direct, { address, direct: 'n0:2', startId: 'a' })
    await learn(direct)
    await learn(direct, { address, startId: 'a' })
    assert.deepEqual(direct.addressesToTry(address), ['n0:2'])
    await learn(direct, { address, startId: 'b' })
    assert.deepEqual(direct.addressesToTry(address), [address])
  })

  it('reaches the broker of its own process through loopback', async () => {
    const direct = new DirectAddresses({ own: { address: 'lb:1', direct: '127.0.0.1:2' } })
    await learn(direct, { address: 'lb:1', direct: 'n0:2' })
    assert.deepEqual(direct.addressesToTry('lb:1'), ['127.0.0.1:2'])
  })
})
