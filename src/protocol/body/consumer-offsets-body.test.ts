import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { fastJsonBytes, prettyFastJson } from '../json/fastjson-writer.ts'
import {
  consumerOffsetsJson,
  decodeConsumerOffsets,
  decodeDelayOffsets,
  decodeOffsetExtensions,
  delayOffsetsJson,
} from './consumer-offsets-body.ts'

const dataVersion = { counter: 1, stateVersion: 0, timestamp: 5 }

describe('ConsumerOffsets', () => {
  it('can be decoded from a body and from a file', () => {
    const offsets = {
      dataVersion,
      groupTopicMap: new Map([['G', ['T']]]),
      offsetTable: new Map([['T@G', new Map([[0, 351]])]]),
    }
    const entries = [
      { topic: 'T', group: 'G', offsets: [351, -1] },
      { topic: 'T', group: 'none', offsets: [-1] },
    ]
    const list = { dataVersion, entries }
    assert.deepEqual(decodeConsumerOffsets(fastJsonBytes(consumerOffsetsJson(list))), offsets)
    assert.deepEqual(decodeConsumerOffsets(Buffer.from(prettyFastJson(consumerOffsetsJson(list)))), offsets)
  })

  it('has own fields in strict JSON, as RocketMQ 5.5.0 needs for fields that it does not know', () => {
    const own = {
      resets: new Map([['T@G', new Map([[0, 40]])]]),
      popRanges: new Map([['T@G', new Map([[1, { from: 2, end: 3 }]])]]),
      rewinds: new Map([['T@G', new Map([[0, 50]])]]),
      resetCounts: new Map([['T@G', 4]]),
      resetCountMin: 2,
    }
    const json = consumerOffsetsJson({ dataVersion, entries: [] }, own)
    assert.deepEqual(JSON.parse(prettyFastJson(json)).resetOffsetTable, { 'T@G': { 0: 40 } })
    assert.deepEqual(decodeOffsetExtensions(fastJsonBytes(json)), own)
  })

  it('leaves out queues that cannot exist', () => {
    const { offsetTable } = decodeConsumerOffsets(
      Buffer.from('{"offsetTable":{"T@G":{-1:1,3:2,2147483647:3}}}'),
    )
    assert.deepEqual(offsetTable.get('T@G'), new Map([[3, 2]]))
  })

  it('reads the file of a release without versions', () => {
    const { dataVersion: version, offsetTable } = decodeConsumerOffsets(
      Buffer.from('{"offsetTable":{"T@G":{0:1,1:2}}}'),
    )
    assert.deepEqual([version.counter, offsetTable.get('T@G')?.get(1)], [0, 2])
  })
})

describe('DelayOffsets', () => {
  it('is decoded as encoded', () => {
    const offsets = { dataVersion, offsetTable: new Map([[18, 3]]) }
    assert.deepEqual(decodeDelayOffsets(fastJsonBytes(delayOffsetsJson(offsets))), offsets)
  })
})
