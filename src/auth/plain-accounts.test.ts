import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type PlainAccount, PlainAccounts } from './plain-accounts.ts'
import type { Action } from './policy.ts'
import { RemotePattern } from './remote-pattern.ts'

/** The account of RocketMQ's example. */
const ACCOUNT: PlainAccount = {
  accessKey: 'RocketMQ',
  secretKey: '12345678',
  whiteRemoteAddress: '',
  admin: false,
  defaultTopicPerm: 'DENY',
  defaultGroupPerm: 'SUB',
  topicPerms: ['topicA=DENY', 'topicB=PUB|SUB', 'topicC=SUB'],
  groupPerms: ['groupA=DENY', 'groupB=PUB|SUB', 'groupC=SUB'],
}

function mayDo(
  account: Partial<PlainAccount>,
  type: 'Topic' | 'Group' | 'Cluster',
  name: string,
  action: Action,
): boolean {
  const accounts = new PlainAccounts([{ ...ACCOUNT, ...account }])
  const principal = accounts.principal('RocketMQ')
  assert.ok(principal)
  return principal.mayDo({ resource: { type, name }, anyOf: [action] }, '10.0.0.1')
}

describe('PlainAccounts', () => {
  it('applies a name of Kafka to its alias, and the stricter of both spellings', () => {
    const topicPerms = ['a.b=DENY', 'c%d=DENY', 'c.d=PUB', 'e.f=DENY', 'e%f=PUB']
    const account = { defaultTopicPerm: 'PUB', topicPerms, groupPerms: ['shop.tx:1=PUB'] }
    const topics = ['a%b', 'c%d', 'e%f', 'g%h']
    assert.deepEqual(
      topics.filter((name) => mayDo(account, 'Topic', name, 'Pub')),
      ['g%h'],
    )
    assert.equal(mayDo(account, 'Group', 'shop%tx|3A1', 'Pub'), true)
  })

  it('uses the permission for a topic or group, or else the default one', () => {
    const topics = ['topicA', 'topicB', 'topicC', 'other']
    const groups = ['groupA', 'groupB', 'groupC', 'other']
    const topicsFor = (action: Action) => topics.filter((name) => mayDo({}, 'Topic', name, action))
    const groupsFor = (action: Action) => groups.filter((name) => mayDo({}, 'Group', name, action))
    assert.deepEqual(topicsFor('Pub'), ['topicB'])
    assert.deepEqual(topicsFor('Sub'), ['topicB', 'topicC'])
    assert.deepEqual(topicsFor('Get'), ['topicB', 'topicC'])
    assert.deepEqual(groupsFor('Sub'), ['groupB', 'groupC', 'other'])
    for (const action of ['Create', 'Update', 'Delete'] as const) assert.deepEqual(topicsFor(action), [])
  })

  it('names the line that decides', () => {
    const verdict = (name: string, action: Action) => {
      const access = { resource: { type: 'Topic', name }, anyOf: [action] } as const
      const found = new PlainAccounts([ACCOUNT]).principal('RocketMQ')?.verdict(access, '10.0.0.1')
      return `${found?.isAllowed}: ${found?.policy ?? found?.reason}`
    }
    assert.equal(verdict('topicB', 'Pub'), 'true: topicPerms: topicB=PUB|SUB')
    assert.equal(verdict('topicC', 'Pub'), 'false: topicPerms: topicC=SUB')
    assert.equal(verdict('other', 'Sub'), 'false: defaultTopicPerm: DENY')
    assert.match(verdict('topicB', 'Delete'), /^false: only admins/)
  })

  it('allows only admins to manage the cluster', () => {
    assert.equal(mayDo({}, 'Cluster', 'c', 'Get'), false)
    assert.equal(mayDo({ admin: true }, 'Cluster', 'c', 'Update'), true)
    assert.equal(mayDo({ admin: true }, 'Topic', 'topicA', 'Delete'), true)
  })

  it('can only be used from its addresses', () => {
    const accounts = new PlainAccounts([{ ...ACCOUNT, whiteRemoteAddress: '192.168.1.*' }])
    const principal = accounts.principal('RocketMQ')
    assert.equal(principal?.dependsOnAddress, true)
    assert.equal(principal?.refusal('192.168.1.7'), undefined)
    assert.match(principal?.refusal('192.168.2.7') ?? '', /must not be used from/)
  })

  it('refuses invalid accounts', () => {
    const bad: Partial<PlainAccount>[] = [
      { accessKey: 'short' },
      { secretKey: '123456' },
      { defaultTopicPerm: 'pub' },
      { topicPerms: ['topicA'] },
      { topicPerms: ['=PUB'] },
      { groupPerms: ['g=PUB=SUB'] },
      { groupPerms: ['g=constructor'] },
      { whiteRemoteAddress: 'host' },
    ]
    for (const change of bad) {
      assert.throws(
        () => new PlainAccounts([{ ...ACCOUNT, ...change }]),
        { kind: 'badSetting' },
        JSON.stringify(change),
      )
    }
    assert.throws(() => new PlainAccounts([ACCOUNT, ACCOUNT]), /defined twice/)
  })
})

describe('RemotePattern', () => {
  const ips = ['10.1.2.3', '10.1.2.9', '10.1.30.3', '10.2.2.3', 'fd00::1']
  for (const [pattern, matched] of [
    ['*', ips],
    ['*.*.*.*', ips],
    ['10.1.2.3', ['10.1.2.3']],
    ['10.1.2.3, fd00::1', ['10.1.2.3', 'fd00::1']],
    ['10.1.2.*', ['10.1.2.3', '10.1.2.9']],
    ['10.1.2.4-9', ['10.1.2.9']],
    ['10.1.*.3', ['10.1.2.3', '10.1.30.3']],
    ['10.1.2.{3,4}', ['10.1.2.3']],
    ['10.1.0.0/16', ['10.1.2.3', '10.1.2.9', '10.1.30.3']],
  ] as const) {
    it(`${pattern} matches ${matched.length} of ${ips.length}`, () => {
      assert.deepEqual(
        ips.filter((ip) => new RemotePattern(pattern).matches(ip)),
        matched,
      )
    })
  }

  it('is refused if it is invalid', () => {
    for (const text of ['', '10.1.2', '10.1.2.256', '10.1.2.9-4', '10.1.2.{}', '10.1.2.x', 'a.b.c.d'])
      assert.throws(() => new RemotePattern(text), { kind: 'badSetting' }, text)
  })
})

describe('a DENY of an account', () => {
  it('is explicit only if it names the topic', () => {
    const of = (more: Partial<PlainAccount>) =>
      new PlainAccounts([{ ...ACCOUNT, ...more }]).principal('RocketMQ')
    const isDenied = (name: string) =>
      of({})?.denies?.({ resource: { type: 'Topic', name }, anyOf: ['Sub'] }, '10.0.0.1')
    assert.deepEqual(['topicA', 'topicB', 'other'].filter(isDenied), ['topicA'])
    assert.deepEqual(
      [{}, { topicPerms: [] }, { admin: true }].map((more) =>
        of(more)?.deniesSomeTopic?.(['Sub'], '10.0.0.1'),
      ),
      [true, false, false],
    )
  })
})
