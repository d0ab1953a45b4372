import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type Machine, withMember } from '../../protocol/catalogue/machines.ts'
import type { CatalogueOverview } from '../../protocol/catalogue/overview.ts'
import type { Topology } from '../topology/catalogue/topology.ts'
import { topologyProblems } from './topology-problems.ts'

const LIVE = { liveness: 'live', applied: 7, problem: '' } as const
const EMPTY: Machine = { zone: '', host: 'h', peerPort: 1, state: 'active', lastSerial: 0, members: [] }

function kindsOf(changes: Partial<CatalogueOverview>, more: Partial<Topology> = {}): string[] {
  const members = [{ name: '', address: 'h:1', machine: 'm1', zone: '' }]
  const group = {
    ...LIVE,
    name: 'a',
    state: 'active',
    isRaft: false,
    takesTopics: true,
    leader: 'h:1',
    members,
  } as const
  const overview = {
    clusterId: 'c',
    keeper: 'a',
    revision: 7,
    problem: '',
    groups: [group],
    watchers: [],
    ...changes,
  }
  return topologyProblems({ overview, machines: new Map(), operations: [], answers: new Map(), ...more }).map(
    ({ kind }) => kind,
  )
}

describe('topologyProblems', () => {
  it('finds a group that is behind only while the keeper runs', () => {
    assert.deepEqual(kindsOf({}), [])
    assert.deepEqual(kindsOf({ revision: 8 }), ['catalogueBehind'])
    assert.deepEqual(kindsOf({ revision: 8, problem: 'down' }), ['keeperDown'])
  })

  it('misses a silent supervisor unless it is drained, or the keeper is down', () => {
    const machines = new Map([['m2', EMPTY]])
    assert.deepEqual(kindsOf({}, { machines }), ['machineDown'])
    assert.deepEqual(kindsOf({ problem: 'down' }, { machines }), ['keeperDown'])
    assert.deepEqual(kindsOf({}, { machines: new Map([['m2', { ...EMPTY, state: 'draining' }]]) }), [])
  })

  it('finds a member that a running machine cannot start', () => {
    const { members } = withMember(EMPTY, {
      group: 'b',
      name: '',
      peers: '',
      copyBytesPerSecond: 0,
      traits: { isFirst: false },
    })
    const machines = new Map([
      ['m2', { ...EMPTY, members: members.map((each) => ({ ...each, problem: 'no port' })) }],
    ])
    assert.deepEqual(kindsOf({ watchers: [{ ...LIVE, name: 'machine:m2', address: '' }] }, { machines }), [
      'startFailed',
    ])
  })

  it('calls an operation stuck after 10 minutes without progress', () => {
    const running = {
      id: 1,
      type: '',
      title: '',
      state: 'running',
      changes: [],
      needs: [],
      startedMs: 1,
      endedMs: 0,
    } as const
    assert.deepEqual(kindsOf({}, { operations: [{ ...running, idleMs: 599_999 }] }), [])
    assert.deepEqual(kindsOf({}, { operations: [{ ...running, idleMs: 600_000 }] }), ['operationStuck'])
  })
})
