import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { preferredLeadersOf, raftPeersOf } from '../../cluster/raft/raft-peers.ts'
import { readConfig } from './config.ts'
import { ownMemberOf, raftIdentityOf, warnOfRaftSettings } from './raft-config.ts'
import type { Config } from './settings.ts'

const quiet = { debug() {}, info() {}, warn() {}, error() {} }

function configOf(changed: Readonly<Record<string, string>> = {}): Config {
  const file = {
    ...{ enableDLegerCommitLog: 'true', brokerName: 'broker-a', dLegerSelfId: 'n1' },
    ...{ dLegerPeers: 'n0-127.0.0.1:40911;n1-127.0.0.1:40912', ...changed },
  }
  const paths = { file: 'broker.conf', 'run time': 'dynamic.json' }
  return readConfig({ flags: {}, environment: {}, runTime: {}, file, paths }, quiet).config
}

describe('the settings of a Raft group', () => {
  it('give a warning if they have no effect', () => {
    const warningsOf = (given: Record<string, string>): string => {
      const texts: string[] = []
      const put = (_: object, text: string): void => void texts.push(text)
      warnOfRaftSettings(configOf({ enableDLegerCommitLog: 'true', ...given }), {
        debug: put,
        info: put,
        warn: put,
        error: put,
      })
      return texts.join()
    }
    assert.equal(warningsOf({ preferredLeaderId: 'n0', brokerId: '-1' }), '')
    assert.match(warningsOf({ preferredLeaderId: 'n0;n5' }), /preferredLeaderId has n5/)
    assert.match(warningsOf({ enableDLegerCommitLog: 'false' }), /set enableDLegerCommitLog=true/)
  })

  it('have hosts with hyphens, IPv6 addresses and several preferred leaders', () => {
    const config = configOf({ dLegerPeers: 'n0-mq-0.mq-set:1;n1-[::1]:2', preferredLeaderId: 'n1;n0' })
    assert.deepEqual(
      [...raftPeersOf(config)],
      [
        ['n0', 'mq-0.mq-set:1'],
        ['n1', '[::1]:2'],
      ],
    )
    assert.deepEqual(preferredLeadersOf(config), ['n1', 'n0'])
    assert.deepEqual(preferredLeadersOf(configOf()), [])
  })

  it('give a member the broker id that DLedger gives it, whatever is set', () => {
    const identity = raftIdentityOf(configOf({ brokerId: '0', brokerRole: 'SYNC_MASTER' }))
    assert.deepEqual(identity, { brokerRole: 'SLAVE', brokerId: 2, dLegerGroup: 'broker-a' })
    assert.equal(raftIdentityOf(configOf({ dLegerGroup: 'RaftNode00' })).dLegerGroup, 'RaftNode00')
  })

  it('name the member of this machine without dLegerSelfId, if there is exactly one', () => {
    const memberOf = (changed: Record<string, string>, ...hosts: string[]): Partial<Config> => {
      const given = { dLegerSelfId: '', dLegerPeers: 'n0-10.0.0.1:1;n1-mq2:1;n2-[fd00::3]:1', ...changed }
      return ownMemberOf(configOf({ bindAddress: '0.0.0.0', ...given }), () => ['172.17.0.1', ...hosts])
    }
    assert.deepEqual(memberOf({}, '10.0.0.1'), { dLegerSelfId: 'n0', brokerIP1: '10.0.0.1' })
    assert.deepEqual(memberOf({}, 'mq2'), { dLegerSelfId: 'n1', brokerIP1: 'mq2' })
    assert.deepEqual(memberOf({}, 'fd00::3'), { dLegerSelfId: 'n2', brokerIP1: 'fd00::3' })
    assert.deepEqual(memberOf({ brokerIP1: 'mq2' }, '10.0.0.1'), { dLegerSelfId: 'n1' })
    assert.deepEqual(memberOf({ advertisedAddress: 'outer:1' }, 'mq2'), { dLegerSelfId: 'n1' })
    assert.deepEqual(memberOf({ bindAddress: '10.0.0.2' }, 'mq2'), { dLegerSelfId: 'n1' })
    assert.deepEqual(memberOf({ dLegerPeers: 'n0-mq1.example.com:1;n1-mq11.example.com:1' }, 'mq1'), {
      dLegerSelfId: 'n0',
      brokerIP1: 'mq1.example.com',
    })
    assert.deepEqual(memberOf({}), {})
    assert.deepEqual(memberOf({}, '10.0.0.1', 'mq2'), {})
    assert.deepEqual(memberOf({ dLegerSelfId: 'n2' }, 'mq2'), {})
    assert.deepEqual(memberOf({ enableDLegerCommitLog: 'false' }, 'mq2'), {})
  })

  const refused: [Record<string, string>, RegExp][] = [
    [{ dLegerPeers: '' }, /needs dLegerPeers/],
    [{ dLegerSelfId: '' }, /no member or several at this machine.*set dLegerSelfId/],
    [{ dLegerSelfId: 'n5' }, /dLegerSelfId is n5, but dLegerPeers has only n0, n1/],
    [{ dLegerPeers: 'n1-localhost' }, /dLegerPeers/],
    [{ dLegerPeers: 'n1-localhost:0' }, /from 1 to 65535/],
    [{ dLegerPeers: 'n1-localhost:65536' }, /from 1 to 65535/],
    [{ dLegerPeers: 'n1-localhost:1;m1-localhost:2' }, /the same number/],
    [{ dLegerPeers: 'n1-localhost:1;n2-localhost:1' }, /both at localhost:1/],
    [{ dLegerPeers: 'n1-127.0.0.1:1;n2-192.0.2.1:1' }, /Set bindAddress too/],
    [{ dLegerPeers: 'n1-127.0.0.1:1;n2-192.0.2.1:1', bindAddress: '0.0.0.0' }, /Set the same haSecret/],
    [{ authenticationEnabled: 'true' }, /needs haSecret/],
  ]
  for (const [changed, message] of refused)
    it(`are refused with ${JSON.stringify(changed)}`, () => {
      assert.throws(() => raftIdentityOf(configOf(changed)), { kind: 'badSetting', message })
    })
})
