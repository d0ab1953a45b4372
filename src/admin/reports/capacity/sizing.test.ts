import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { sizingOf } from './sizing.ts'

const demand = { rate: 10_000, peakRate: 10_000, days: 1, replicas: 1, groups: 1, loadShare: 0.5 }
const cost = { sendUs: 18, readUs: 2, recordBytes: 960 }
const supply = { cores: 4, diskBytes: 4e12, writeBytesPerS: 400e6, networkBytesPerS: 125e6 }

function sized(changes = {}, machine = {}) {
  const { brokers, machines, sets, shards, tightest } = sizingOf({ ...demand, ...changes }, cost, {
    ...supply,
    ...machine,
  })
  return { tightest, sets, shards, machines, brokers }
}

describe('the size of a cluster', () => {
  it('compares what the load needs with what a machine may give', () => {
    assert.deepEqual(sizingOf(demand, cost, supply).limits, {
      cpu: { needed: 0.2, perMachine: 2, machines: 0.1 },
      diskSpace: { needed: 864e9, perMachine: 3e12, machines: 0.288 },
      diskSpeed: { needed: 10e6, perMachine: 200e6, machines: 0.05 },
      network: { needed: 9.6e6, perMachine: 62.5e6, machines: 0.1536 },
    })
  })

  it('has one set of replicas for a small load', () => {
    const expected = { tightest: 'diskSpace', sets: 1, shards: 1, machines: 3, brokers: 3 }
    assert.deepEqual(sized({ rate: 1, peakRate: 1, days: 30, replicas: 3 }), expected)
  })

  it('needs more machines for more days, each with all replicas', () => {
    const expected = { tightest: 'diskSpace', sets: 3, shards: 1, machines: 9, brokers: 9 }
    assert.deepEqual(sized({ days: 7, replicas: 3 }), expected)
  })

  it('uses the peak for CPU and network, and the average for the space', () => {
    const expected = { tightest: 'network', sets: 2, shards: 2, machines: 2, brokers: 4 }
    assert.deepEqual(sized({ peakRate: 100_000 }), expected)
  })

  it('adds shards before machines, and no machine at an exact fit', () => {
    const fast = { networkBytesPerS: 1e10 }
    assert.deepEqual(sized({ peakRate: 100_000 }, fast), {
      tightest: 'cpu',
      sets: 1,
      shards: 4,
      machines: 1,
      brokers: 4,
    })
    assert.equal(sized({ peakRate: 100_001 }, fast).sets, 2)
  })

  it('counts a copy on the network for each group and follower, and at least the send', () => {
    const copies = (changes: object) => sizingOf({ ...demand, ...changes }, cost, supply).copiesOut
    assert.deepEqual([copies({ groups: 0 }), copies({ groups: 5, replicas: 3 })], [1, 7])
  })

  it('notices a slow disk', () => {
    const expected = { tightest: 'diskSpeed', sets: 4, shards: 1, machines: 4, brokers: 4 }
    assert.deepEqual(sized({}, { writeBytesPerS: 5e6 }), expected)
  })
})
