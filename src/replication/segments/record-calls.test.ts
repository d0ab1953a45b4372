import assert from 'node:assert/strict'
import { it } from 'node:test'
import { remoteRecords, serveRecords } from './record-calls.ts'

it('a page that is larger than a call arrives whole, or not at all', async () => {
  const records = Buffer.alloc(5 * 1024 * 1024, 'abc')
  const handlers = new Map<string, (request: Buffer, from: string) => Buffer | Promise<Buffer>>()
  serveRecords({ serve: (name, handler) => void handlers.set(name, handler) }, () => ({
    state: () => assert.fail(),
    list: () => assert.fail(),
    read: async () => ({ kind: 'records', next: 1, version: '', records }),
  }))
  let isChanging = false
  const call = async (peer: string, name: string, request: Buffer): Promise<Buffer> => {
    const response = (await handlers.get(name)?.(request, peer)) ?? assert.fail()
    assert(response.length < 4 * 1024 * 1024)
    if (isChanging) records[0] = 0
    return response
  }
  const source = remoteRecords({ call }, 'n1')
  const range = { topic: 'orders', queueId: 0, from: 0, end: 1 }
  assert((await source.read(range)).records.equals(records))
  isChanging = true
  await assert.rejects(source.read(range), { kind: 'badBody' })
})
