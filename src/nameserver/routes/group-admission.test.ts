import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { NO_LINEAGE } from '../../protocol/model/group-lineage.ts'
import { admitToGroup } from './group-admission.ts'
import type { RegisteredBroker } from './registered-broker.ts'
import { RouteTable } from './route-table.ts'

const holder = { ...NO_LINEAGE, id: 'new', members: { n0: 'a:1', n1: 'b:1' } }

function member(
  brokerAddr: string,
  brokerId: number,
  raftGroup?: string,
  stateVersion = 9,
): RegisteredBroker {
  const dataVersion = { counter: 1, stateVersion, timestamp: 1 }
  return {
    ...{ clusterName: 'c', brokerName: 'g', brokerAddr, brokerId, raftGroup, haServerAddr: '', peerId: 1 },
    ...{ zoneName: undefined, enableActingMaster: false, timeoutMs: undefined },
    topics: {
      dataVersion,
      mappingDataVersion: dataVersion,
      topicQueueMappingDetailMap: new Map(),
      topicConfigTable: new Map(),
      topicQueueMappingInfoMap: new Map(),
    },
  }
}

function admit(newcomer: RegisteredBroker, ...listed: RegisteredBroker[]): string[] | undefined {
  const routes = new RouteTable()
  for (const each of listed) routes.register(each, 0)
  return admitToGroup(newcomer, holder, [...routes.membersOf('g')])
}

describe('admitToGroup', () => {
  it('refuses another group, also while the holder is down', () => {
    assert.equal(admit(member('x:1', 0, 'old')), undefined)
  })

  it('removes other groups for the holder, whatever their terms', () => {
    const listed = [member('x:1', 0), member('y:1', 3, 'old'), member('b:1', 2)]
    assert.deepEqual(admit(member('a:1', 0, 'new', 2), ...listed), ['x:1', 'y:1'])
  })

  it('knows members of earlier releases by their addresses, and admits any after a rollback', () => {
    const follower = member('a:1', 1, 'new')
    assert.equal(admit(member('x:1', 0), follower), undefined)
    assert.deepEqual(admit(member('b:1', 0), follower), [])
    assert.deepEqual(admit(member('x:1', 3, undefined, 0), follower), [])
    assert.deepEqual(admit(member('x:1', 0), member('a:1', 1)), [])
  })
})
