import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { isAddressRange, isInRange } from './address-range.ts'
import { overriddenDenies } from './overridden-denies.ts'
import {
  type Access,
  type Action,
  aclJson,
  decodeAcl,
  isAllowed,
  isDenied,
  type Policies,
  withEntries,
  withoutEntry,
} from './policy.ts'
import { isSameResource, parseResourcePattern, resourcePatternText } from './resource.ts'

interface Line {
  readonly resource: string
  readonly actions?: readonly string[]
  readonly decision?: string
  readonly sourceIps?: readonly string[]
}

function policies(custom: readonly Line[], byDefault: readonly Line[] = []): Policies {
  const entries = (lines: readonly Line[]) =>
    lines.map((line) => ({ actions: ['Pub'], decision: 'Allow', ...line }))
  const list = [
    { policyType: 'Custom', entries: entries(custom) },
    { policyType: 'Default', entries: entries(byDefault) },
  ].filter((policy) => policy.entries.length > 0)
  return decodeAcl(Buffer.from(JSON.stringify({ subject: 'User:u', policies: list })), '').policies
}

function pub(name: string, ...anyOf: Action[]): Access {
  return { resource: { type: 'Topic', name }, anyOf: anyOf.length > 0 ? anyOf : ['Pub'] }
}

const SOMEWHERE = '10.0.0.1'

describe('policies with names of Kafka', () => {
  const mayPub = (given: Policies, name: string, type: 'Topic' | 'Group' = 'Topic'): boolean =>
    isAllowed(given, { resource: { type, name }, anyOf: ['Pub'] }, SOMEWHERE)
  const textsOf = (given: Policies) =>
    given.get('Custom')?.map(({ resource }) => resourcePatternText(resource))

  it('apply to the aliases, and still to the names as they are written', () => {
    for (const [resource, type, name] of [
      ['Topic:orders.created', 'Topic', 'orders%created'],
      ['Topic:orders.*', 'Topic', 'orders%created'],
      ['Topic:%DLQ%shop.billing:v2', 'Topic', '%DLQ%shop%billing|3Av2'],
      ['Group:shop.billing:v2', 'Group', 'shop%billing|3Av2'],
      ['Group:shop%billing|3Av2', 'Group', 'shop%billing|3Av2'],
      ['Group:tx:*', 'Group', 'tx|3A1'],
      ['Group:billing+orders', 'Group', 'billing+orders'],
      ['Group:billing+*', 'Group', 'billing+orders'],
    ] as const) {
      const denying = policies([{ resource: '*' }, { resource, decision: 'Deny' }])
      assert.deepEqual(
        [mayPub(denying, name, type), mayPub(denying, 'orders', type)],
        [false, true],
        resource,
      )
      assert.equal(mayPub(policies([{ resource }]), name, type), true, resource)
    }
  })

  it('prefer the longer prefix in any spelling', () => {
    const given = policies([{ resource: 'Group:a|3A*' }, { resource: 'Group:a:b*', decision: 'Deny' }])
    assert.deepEqual([mayPub(given, 'a|3Abc', 'Group'), mayPub(given, 'a|3Ac', 'Group')], [false, true])
  })

  it('keep a Deny of a table that has both spellings', () => {
    for (const [denied, allowed] of [
      ['a.b', 'a%b'],
      ['a%b', 'a.b'],
    ]) {
      const given = policies([
        { resource: `Topic:${denied}`, decision: 'Deny' },
        { resource: `Topic:${allowed}` },
      ])
      assert.equal(mayPub(given, 'a%b'), false)
      const left = withoutEntry(given, 'Custom', parseResourcePattern(`Topic:${allowed}`))
      assert.deepEqual(textsOf(left), [`Topic:${denied}`])
    }
  })

  it('are replaced and removed by either spelling', () => {
    const before = policies([{ resource: 'Topic:a%b' }, { resource: 'Topic:a%b*' }])
    const after = withEntries(before, policies([{ resource: 'Topic:a.b' }]))
    assert.deepEqual(textsOf(after), ['Topic:a%b*', 'Topic:a.b'])
    assert.deepEqual(textsOf(withoutEntry(after, 'Custom', parseResourcePattern('Topic:a%b'))), [
      'Topic:a%b*',
    ])
    const held = ['Topic:a%b', 'Topic:a.b', 'Topic:a%b*', 'Group:a%b', 'Topic:*', '*']
    assert.deepEqual(
      ['topic:a.b', 'Topic:a.b*', 'topic:*', '*'].map((text) =>
        held.filter((each) => isSameResource(each, text)),
      ),
      [['Topic:a%b', 'Topic:a.b'], ['Topic:a%b*'], ['Topic:*'], ['*']],
    )
  })
})

describe('policies', () => {
  it('deny an access without a matching entry', () => {
    assert.equal(isAllowed(new Map(), pub('t'), SOMEWHERE), false)
    assert.equal(isAllowed(policies([{ resource: 'Topic:other' }]), pub('t'), SOMEWHERE), false)
    assert.equal(isAllowed(policies([{ resource: 'Group:t' }]), pub('t'), SOMEWHERE), false)
    assert.equal(isAllowed(policies([{ resource: 'Topic:t', actions: ['Sub'] }]), pub('t'), SOMEWHERE), false)
    assert.equal(isAllowed(policies([{ resource: 'Topic:t' }]), pub('t'), SOMEWHERE), true)
  })

  it('accept one of several actions, and All for each', () => {
    const some = policies([{ resource: 'Topic:t', actions: ['sub', 'get'] }])
    assert.equal(isAllowed(some, pub('t', 'Pub', 'Get'), SOMEWHERE), true)
    assert.equal(isAllowed(policies([{ resource: '*', actions: ['All'] }]), pub('t'), SOMEWHERE), true)
  })

  it('deny only the actions that a Deny names', () => {
    const given = policies([
      { resource: 'Topic:*', actions: ['Pub', 'Sub'] },
      { resource: 'Topic:t', decision: 'Deny' },
    ])
    assert.equal(isAllowed(given, pub('t', 'Pub', 'Sub', 'Get'), SOMEWHERE), true)
    assert.equal(isAllowed(given, pub('t', 'Pub', 'Get'), SOMEWHERE), false)
    assert.equal(isDenied(given, pub('t', 'Sub', 'Pub'), SOMEWHERE), true)
    assert.equal(isDenied(given, pub('t', 'Sub', 'Get'), SOMEWHERE), false)
  })

  it('show which Allow overrides a Deny', () => {
    const deny = { resource: 'Topic:a.*', decision: 'Deny', sourceIps: ['10.0.0.0/8'] }
    const allows = [
      { resource: '*' },
      { resource: 'Topic:a%1', actions: ['All'] },
      { resource: 'Topic:a.2*', sourceIps: ['10.1.0.0/16'] },
      { resource: 'Topic:a.3', sourceIps: ['11.0.0.1'] },
      { resource: 'Topic:a.4', actions: ['Sub'] },
      { resource: 'Topic:b' },
      { resource: 'Group:a.5' },
    ]
    const found = (given: Policies) =>
      overriddenDenies(given).map(({ allow }) => resourcePatternText(allow.entry.resource))
    assert.deepEqual(found(policies([deny, ...allows])), ['Topic:a%1', 'Topic:a.2*'])
    assert.deepEqual(found(policies(allows, [deny])), ['*', 'Topic:a%1', 'Topic:a.2*'])
    assert.deepEqual(found(policies([deny], allows)), [])
  })

  it('use the most specific entry, in any order', () => {
    const lines: Line[] = [
      { resource: '*', decision: 'Deny' },
      { resource: 'Topic:*' },
      { resource: 'Topic:orders*', decision: 'Deny' },
      { resource: 'Topic:orders-eu*' },
      { resource: 'Topic:orders-eu-1', decision: 'Deny' },
    ]
    for (const custom of [lines, [...lines].reverse()]) {
      const all = policies(custom)
      const allowed = ['other', 'orders', 'orders-us', 'orders-eu', 'orders-eu-1'].filter((name) =>
        isAllowed(all, pub(name), SOMEWHERE),
      )
      assert.deepEqual(allowed, ['other', 'orders-eu'])
      const ofGroup: Access = { resource: { type: 'Group', name: 'g' }, anyOf: ['Pub'] }
      assert.equal(isAllowed(all, ofGroup, SOMEWHERE), false)
    }
  })

  it('use default entries only if no custom entry matches', () => {
    const both = policies([{ resource: 'Topic:t', decision: 'Deny' }], [{ resource: '*' }])
    assert.equal(isAllowed(both, pub('t'), SOMEWHERE), false)
    assert.equal(isAllowed(both, pub('u'), SOMEWHERE), true)
  })

  it('apply only to the listed addresses', () => {
    const some = policies([{ resource: '*', sourceIps: ['192.168.0.0/20', '10.0.0.1', 'fd00::/8'] }])
    const from = ['192.168.15.255', '192.168.16.0', '10.0.0.1', '10.0.0.2', 'fd12::1', '::1', 'nowhere']
    assert.deepEqual(
      from.filter((ip) => isAllowed(some, pub('t'), ip)),
      ['192.168.15.255', '10.0.0.1', 'fd12::1'],
    )
  })

  it('have one entry per resource, the last one', () => {
    const twice = policies([{ resource: 'Topic:t' }, { resource: 'Topic:t', decision: 'Deny' }])
    assert.equal(isAllowed(twice, pub('t'), SOMEWHERE), false)
    assert.equal(twice.get('Custom')?.length, 1)
  })

  it('are refused if they are ambiguous', () => {
    const bad: Line[] = [
      { resource: 'Topic:a*b' },
      { resource: 'Topic:**' },
      { resource: 'Topics:a' },
      { resource: 'Any:a' },
      { resource: 'a' },
      { resource: 'Topic:' },
      { resource: 'Topic:t', actions: ['Publish'] },
      { resource: 'Topic:t', actions: ['Any'] },
      { resource: 'Topic:t', actions: [] },
      { resource: 'Topic:t', decision: 'Maybe' },
      { resource: 'Topic:t', sourceIps: ['10.0.0.0/33'] },
      { resource: 'Topic:t', sourceIps: ['10.0.0.*'] },
    ]
    for (const line of bad)
      assert.throws(() => policies([line]), { kind: 'invalidParameter' }, JSON.stringify(line))
  })

  it('are written in the same form as they were read', () => {
    const body = {
      policies: [
        {
          entries: [
            { actions: ['Pub', 'Sub'], decision: 'Allow', resource: 'Topic:a*', sourceIps: ['10.0.0.0/8'] },
            { actions: ['All'], decision: 'Deny', resource: '*' },
          ],
          policyType: 'Custom',
        },
      ],
      subject: 'User:u',
    }
    assert.deepEqual(
      JSON.parse(JSON.stringify(aclJson(decodeAcl(Buffer.from(JSON.stringify(body)), '')))),
      body,
    )
    for (const text of ['*', 'Topic:*', 'Group:a*', 'Cluster:c'])
      assert.equal(resourcePatternText(parseResourcePattern(text)), text)
  })
})

describe('address ranges', () => {
  it('are single addresses, or an address and a number of bits', () => {
    const good = ['1.2.3.4', '0.0.0.0/0', '10.0.0.0/8', '::1', '::/0', 'fd00::/8', '1.2.3.4/32']
    const bad = [
      '',
      '1.2.3',
      '01.2.3.4',
      '1.2.3.4/',
      '1.2.3.4/33',
      '::/129',
      '1.2.3.4/8/8',
      'host',
      '1.2.3.4/-1',
    ]
    assert.deepEqual(good.filter(isAddressRange), good)
    assert.deepEqual(bad.filter(isAddressRange), [])
  })

  it('are compared bit by bit', () => {
    assert.equal(isInRange('10.0.0.127', '10.0.0.0/25'), true)
    assert.equal(isInRange('10.0.0.128', '10.0.0.0/25'), false)
    assert.equal(isInRange('10.0.0.1', '::/0'), false)
    assert.equal(isInRange('255.255.255.255', '0.0.0.0/0'), true)
    assert.equal(isInRange('fdff::', 'fd00::/8'), true)
    assert.equal(isInRange('fe00::', 'fd00::/8'), false)
  })
})
