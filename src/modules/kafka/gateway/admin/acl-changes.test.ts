import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  type Action,
  aclJson,
  decodeAcl,
  isAllowed,
  type Policies,
  policyText,
} from '../../../../auth/policy.ts'
import { SeededRandom } from '../../../../base/host/simulated/seeded-random.ts'
import { fastJsonBytes } from '../../../../protocol/json/fastjson-writer.ts'
import { groupAliasOf } from '../../../../protocol/model/kafka-aliases.ts'
import { ALL_ACLS, aclOf } from '../../test-kit/test-admin.ts'
import { Refusal } from '../refusal.ts'
import {
  AclResource,
  type Binding,
  bindingText,
  matchesFilter,
  Op,
  PatternType,
  Permission,
} from './acl-api.ts'
import { withBindings, withoutBindings } from './acl-changes.ts'
import { bindingsOf } from './acl-meanings.ts'

const OWNER = { principal: 'User:ann', clusterName: 'main' }
const NONE: Policies = new Map()

const add = (before: Policies, ...texts: string[]): Policies =>
  withBindings(
    before,
    texts.map((text) => aclOf(text)),
  )
const remove = (before: Policies, ...texts: string[]): Policies =>
  withoutBindings(before, OWNER, (acl) => texts.some((text) => matchesFilter(aclOf(text), acl)))
const listed = (policies: Policies): Binding[] =>
  [...policies.values()].flat().flatMap((entry) => bindingsOf(entry, OWNER))
const entriesOf = (policies: Policies): string[] =>
  [...policies].flatMap(([type, entries]) => entries.map((entry) => policyText(type, entry))).sort()

/** @param texts such as `Allow Pub,Sub Topic:a` */
function granted(...texts: string[]): Policies {
  const entries = texts
    .map((text) => text.split(' '))
    .map(([decision, actions, resource]) => ({ decision, actions, resource }))
  return decodeAcl(Buffer.from(JSON.stringify({ policies: [{ entries }] })), 'User:ann').policies
}

/** Kafka's StandardAuthorizer, for operations that no other one implies. */
function kafkaAllows(acls: readonly Binding[], asked: Binding): boolean {
  const matching = acls.filter(
    ({ host, name, operation, pattern, type }) =>
      type === asked.type &&
      [Op.All, asked.operation].includes(operation) &&
      ['*', asked.host].includes(host) &&
      (pattern === PatternType.Prefixed ? asked.name.startsWith(name) : ['*', asked.name].includes(name)),
  )
  return matching.length > 0 && matching.every(({ permission }) => permission === Permission.Allow)
}

/** An operation, and the actions of all protocols that perform it. */
const USES: readonly (readonly [string, readonly Action[]])[] = [
  ['Read on Topic', ['Sub', 'Get']],
  ['Write on Topic', ['Pub']],
  ['Delete on Topic', ['Delete']],
  ['Read on Group', ['Sub', 'Update']],
  ['Delete on Group', ['Delete']],
  ['Write on TransactionalId', ['Pub']],
]

const PROBES = USES.flatMap(([use, anyOf]) =>
  ['a', 'a.b', 'a.c', 'x'].flatMap((name) =>
    ['10.0.0.1', '10.0.0.3'].map((host) => ({ asked: aclOf(`Allow ${use}:${name} from ${host}`), anyOf })),
  ),
)

function assertMeans(policies: Policies, acls: readonly Binding[], where: string): void {
  for (const { anyOf, asked } of PROBES) {
    const resource = {
      type: asked.type === AclResource.Topic ? 'Topic' : 'Group',
      name: groupAliasOf(asked.name),
    } as const
    if (isAllowed(policies, { resource, anyOf }, asked.host) !== kafkaAllows(acls, asked))
      assert.fail(`${where}: ${bindingText(asked)} with ${entriesOf(policies).join('; ')}`)
  }
}

/** Adds or removes a random ACL. */
function changeAtRandom(random: SeededRandom, before: Policies): { policies: Policies; expected: Binding[] } {
  const pick = (...texts: string[]): string => texts[random.u32() % texts.length] ?? ''
  const acls = listed(before)
  if (acls.length > 0 && random.u32() % 4 === 0) {
    const text = pick(...acls.map(bindingText))
    return { policies: remove(before, text), expected: acls.filter((acl) => bindingText(acl) !== text) }
  }
  const use = pick(
    ...USES.map(([text]) => text),
    'All on Topic',
    'All on Group',
    'Describe on Topic',
    'Describe on Group',
  )
  const from = pick('', '', '', ' from 10.0.0.1', ' from 10.0.0.2')
  const text = `${pick('Allow', 'Allow', 'Deny')} ${use}:${pick('*', 'a', 'a*', 'a.*', 'a.b')}${from}`
  return { policies: add(before, text), expected: [...acls, aclOf(text)] }
}

/** @returns how many of 20 random changes were accepted */
function checkChanges(seed: number): number {
  let acceptedCount = 0
  const random = new SeededRandom(seed)
  let stored = NONE
  for (let step = 0; step < 20; step++)
    try {
      const { expected, policies } = changeAtRandom(random, stored)
      stored = decodeAcl(fastJsonBytes(aclJson({ subject: 'User:ann', policies })), '').policies
      for (const acls of [expected, listed(stored)]) assertMeans(stored, acls, `seed ${seed}`)
      acceptedCount++
    } catch (error) {
      if (!(error instanceof Refusal)) throw error
    }
  return acceptedCount
}

describe("Kafka's ACLs as policies", () => {
  it('decide as Kafka does after each change that is accepted, and are listed with that meaning', () => {
    let acceptedCount = 0
    for (let seed = 1; seed <= 40; seed++) acceptedCount += checkChanges(seed)
    assert.ok(acceptedCount > 600, `only ${acceptedCount} of 800`)
  })

  it('are listed and removed as they were added', () => {
    for (const texts of [
      ['Allow Write on Topic:a.*', 'Allow Create on Topic:a.*', 'Allow Describe on Topic:a.*'],
      ['Allow Alter on Topic:*', 'Allow AlterConfigs on Topic:*'],
      ['Allow All on Group:a%b', 'Allow Write on TransactionalId:a%b'],
      ['Deny All on Group:a, b', 'Deny Read on Topic:a from 10.0.0.1', 'Deny Read on Topic:a from ::1'],
      ['Allow All on Cluster:kafka-cluster', 'Allow Describe on Cluster:kafka-cluster'],
    ]) {
      const policies = add(NONE, ...texts)
      assert.deepEqual(listed(policies).map(bindingText), texts)
      assert.deepEqual(add(policies, ...texts), policies)
      assert.deepEqual(remove(policies, ...texts), NONE)
    }
    assert.deepEqual(
      remove(add(NONE, 'Allow All on TransactionalId:a'), 'Allow All on TransactionalId:a'),
      NONE,
    )
  })

  it('merge with granted entries, and let a Deny win over them', () => {
    const policies = add(
      granted('Allow Get,Pub Topic:a%b'),
      'Allow Read on Topic:a.b',
      'Deny Write on Topic:a*',
    )
    assert.deepEqual(entriesOf(policies), [
      'Allow Pub,Sub,Get on Topic:a%b (Default)',
      'Deny Pub on Topic:a*',
    ])
    assert.deepEqual(
      remove(granted('Allow All Group:g'), 'Allow All on Group:g', 'Allow Write on TransactionalId:g'),
      NONE,
    )
  })

  it('never merge a Deny into Deny All on a group, whose removal would end both', () => {
    const [all, read] = ['Deny All on Group:g', 'Deny Read on Group:g']
    assert.throws(() => add(add(NONE, all), read), /Deny All/)
    assert.throws(() => add(add(NONE, read), all), /Deny All/)
    assert.throws(() => add(NONE, all, read), /Deny All/)
    assert.equal(listed(add(NONE, all, 'Deny Write on TransactionalId:g')).length, 2)
  })

  it('leave no unlisted Allow of a granted All', () => {
    const rest = remove(granted('Allow All Group:g'), 'Allow All on Group:g')
    assert.deepEqual(entriesOf(rest), ['Allow Pub on Group:g'])
    const other = remove(granted('Allow All Group:g'), 'Allow Write on TransactionalId:g')
    assert.deepEqual(remove(other, 'Allow All on Group:g'), NONE)
  })

  it('keep a granted exception from a Deny', () => {
    const before = granted('Deny All Topic:*', 'Allow Sub Topic:a')
    assert.ok(entriesOf(add(before, 'Allow Read on Group:g')).includes('Allow Sub on Topic:a'))
    assert.throws(() => add(before, 'Deny Read on Topic:a*'), /cannot have both/)
    assert.throws(() => add(before, 'Deny All on Topic:*'), /cannot have both/)
  })

  it('are refused if a policy would mean something else', () => {
    const before = add(NONE, 'Allow Read on Topic:a')
    for (const [text, reason] of [
      ['Deny Describe on Topic:a', /includes Describe/],
      ['Allow Alter on Topic:a', /together/],
      ['Allow Create on Cluster:kafka-cluster', /no action/],
      ['Allow All on DelegationToken:a', /no action/],
      ['Deny IdempotentWrite on Cluster:kafka-cluster', /no action/],
      ['Allow DescribeConfigs on Topic:a*', /only as a part/],
      ['Allow Write on Topic:a from 10.0.0.1', /same hosts/],
      ['Allow Read on Topic:b from web', /IP address/],
      ['Allow Read on Group:**', /no wildcard/],
      ['Allow Read on Topic:a%b', /not valid/],
    ] as const)
      assert.throws(() => add(before, text), reason)
    assert.deepEqual(
      add(before, 'Allow DescribeConfigs on Topic:a', 'Allow IdempotentWrite on Cluster:kafka-cluster'),
      before,
    )
    assert.throws(() => remove(granted('Allow Update Topic:a'), 'Allow Alter on Topic:a'), /together/)
    assert.throws(
      () => add(NONE, ...Array.from({ length: 1001 }, (_, at) => `Allow Read on Topic:t${at}`)),
      /more than 1000/,
    )
  })

  it('are found by the pattern types of a filter', () => {
    const acls = ['ab', 'ab*', 'a*', '*', 'b'].map((name) => aclOf(`Allow Read on Topic:${name}`))
    const countOf = (pattern: number): number =>
      acls.filter((acl) => matchesFilter({ ...ALL_ACLS, name: 'ab', pattern }, acl)).length
    assert.deepEqual(
      [ALL_ACLS.pattern, PatternType.Match, PatternType.Literal, PatternType.Prefixed].map(countOf),
      [2, 4, 1, 1],
    )
  })
})
