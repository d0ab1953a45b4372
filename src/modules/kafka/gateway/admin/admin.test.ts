import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { AclTable } from '../../../../auth/acl-table.ts'
import { UserAuthority } from '../../../../auth/authority.ts'
import { saltedHashOf } from '../../../../auth/salted-hash.ts'
import { SecretBox } from '../../../../auth/secret-box.ts'
import { UserDirectory } from '../../../../auth/user-directory.ts'
import { UserReplication } from '../../../../auth/user-replication.ts'
import { UserTable } from '../../../../auth/user-table.ts'
import { SeededRandom } from '../../../../base/host/simulated/seeded-random.ts'
import { RELEASE_0_2 } from '../../../../base/release.ts'
import { ALL_ACLS, aclOf, upsertionOf } from '../../test-kit/test-admin.ts'
import { fetchOf } from '../../test-kit/test-fetches.ts'
import { TestKafka } from '../../test-kit/test-kafka.ts'
import { ApiVersions } from '../api-versions.ts'
import { AclOperation } from '../authorized-operations.ts'
import type { AnyApi, Api } from '../codec/api.ts'
import { ErrorCode, errorNameOf } from '../codec/error-code.ts'
import type { Draft } from '../codec/schema.ts'
import { Fetch } from '../fetch/fetch-api.ts'
import { ListOffsets } from '../fetch/list-offsets-api.ts'
import { OffsetCommit } from '../groups/offset-commit.ts'
import { SaslAuthenticate, SaslHandshake } from '../sasl/sasl-api.ts'
import { ShareGroupHeartbeat } from '../share/member-calls.ts'
import { ShareFetch } from '../share/share-api.ts'
import { AlterConfigs } from '../topics/alter-configs.ts'
import { DescribeCluster } from '../topics/cluster-calls.ts'
import { CreatePartitions } from '../topics/create-topics.ts'
import { ResourceType } from '../topics/describe-configs.ts'
import { CreateAcls, DeleteAcls, DescribeAcls } from './acl-api.ts'
import { AlterClientQuotas, DescribeClientQuotas } from './client-quotas.ts'
import { AlterReplicaLogDirs, DescribeLogDirs } from './log-dirs.ts'
import { AlterPartitionReassignments, ElectLeaders, ListPartitionReassignments } from './placement-calls.ts'
import { REFUSED_CALLS } from './refused-calls.ts'
import { AlterUserScramCredentials, DescribeUserScramCredentials } from './scram-users.ts'

const topics = [{ name: 'a', partitions: [0] }]

function quotaOf(name: string | null, value: number | undefined, key = 'producer_byte_rate', type = 'user') {
  return {
    entries: [{ entity: [{ type, name }], changes: [{ key, value, isRemoved: value === undefined }] }],
  }
}

/** Each with its errors at a broker without users. */
const READS: readonly (readonly [AnyApi, object, string])[] = [
  [DescribeAcls, ALL_ACLS, 'SECURITY_DISABLED'],
  [DescribeUserScramCredentials, {}, ''],
  [DescribeClientQuotas, {}, ''],
  [DescribeLogDirs, {}, ''],
  [ListPartitionReassignments, {}, ''],
]
const CHANGES: typeof READS = [
  [CreateAcls, { creations: [aclOf('Allow All on Topic:a')] }, 'SECURITY_DISABLED'],
  [DeleteAcls, { filters: [ALL_ACLS] }, 'SECURITY_DISABLED'],
  [AlterUserScramCredentials, { upsertions: [upsertionOf('eve', 'pw')] }, 'SECURITY_DISABLED'],
  [AlterClientQuotas, quotaOf('ann', 1), ''],
  [AlterReplicaLogDirs, { dirs: [{ path: '/other', topics }] }, 'LOG_DIR_NOT_FOUND'],
  [
    ElectLeaders,
    { topics: [{ name: 'a', partitions: [0, 9] }] },
    'ELECTION_NOT_NEEDED UNKNOWN_TOPIC_OR_PARTITION',
  ],
  [
    AlterPartitionReassignments,
    { topics: [{ name: 'a', partitions: [{ replicas: [0] }, { replicas: [1] }, {}] }] },
    'INVALID_REPLICA_ASSIGNMENT NO_REASSIGNMENT_IN_PROGRESS',
  ],
]

/** The names of the different errors in a response. */
function errorsIn(response: unknown): string {
  const codes = [...JSON.stringify(response).matchAll(/"errorCode":(-?\d+)/g)].map(([, code]) => Number(code))
  return [...new Set(codes.filter(Boolean))].map(errorNameOf).join(' ')
}

/** A gateway with the super user `root`, whose client is the first, and the users `ann` and `bob`. */
async function secured(t: TestContext) {
  const random = new SeededRandom(1)
  const [users, acls] = [new UserTable(new SecretBox(random.bytes(32), random)), new AclTable()]
  for (const name of ['root', 'ann', 'bob'])
    users.create(name, { password: 'pw', userType: name === 'root' ? 'Super' : 'Normal' })
  const authority = new UserAuthority(users, acls, true)
  const kafka = await TestKafka.open(t, { authority })
  const copies = new UserReplication({ users, acls, secret: 'ha', clock: kafka.test.clock, random })
  const directory = new UserDirectory({ users, acls, copies })
  kafka.server.accounts = {
    users,
    acls,
    authority,
    copies,
    directory,
    isAuthorizing: true,
    allowsUnifiedRights: () => true,
    useUnifiedRights: () => undefined,
  }
  kafka.test.topic('a')
  const logIn = async (name: string, client = kafka.client) => {
    await kafka.settled(client.ask(SaslHandshake, { mechanism: 'PLAIN' }))
    await kafka.settled(client.ask(SaslAuthenticate, { authBytes: Buffer.from(`\0${name}\0pw`) }))
    return async <Request>(api: Api<Request, unknown>, request: Draft<Request>) =>
      errorsIn(await kafka.settled(client.ask(api, request)))
  }
  const annsClient = await kafka.connect()
  const [asRoot, asAnn] = [await logIn('root'), await logIn('ann', annsClient)]
  const add = (...texts: string[]) => asRoot(CreateAcls, { creations: texts.map((text) => aclOf(text)) })
  return { kafka, users, acls, copies, asRoot, asAnn, annsClient, add }
}

describe('admin calls', () => {
  it('end the RabbitMQ password of a user who gets SCRAM credentials', async (t) => {
    const { asRoot, users } = await secured(t)
    users.create('eve', { hashes: { salted: saltedHashOf('old', new SeededRandom(1)) } })
    assert.equal(await asRoot(AlterUserScramCredentials, { upsertions: [upsertionOf('eve', 'new')] }), '')
    assert.equal(users.get('eve')?.hashes?.salted, undefined)
  })

  it('all get an answer on one connection, in each version', async (t) => {
    const kafka = await TestKafka.open(t)
    kafka.test.topic('a')
    const listed = (await kafka.ask(ApiVersions, {})).apiKeys.map(({ key }) => key)
    const items = { ids: ['g'], groups: [{ id: 'g' }], markers: [{ topics }] }
    const refused: typeof READS = REFUSED_CALLS.map(({ api }) => [
      api,
      Array.isArray(api.request.fallback) ? [] : items,
      listed.includes(api.key) ? 'DELEGATION_TOKEN_AUTH_DISABLED' : 'UNSUPPORTED_VERSION',
    ])
    for (const [api, request, errors] of [...READS, ...CHANGES, ...refused])
      for (let version = 0; version <= api.versionMax; version++)
        assert.equal(errorsIn(await kafka.ask(api, request, version)), errors, `${api.name} v${version}`)
  })

  it('send the users to a Raft group once, before their response [sweep]', async (t) => {
    const { acls, asRoot, copies, users } = await secured(t)
    const sent: string[] = []
    copies.isAtOnce = true
    copies.follow(() => sent.push(copies.digest()))
    for (const table of [users, acls]) table.onChange = () => copies.scheduleReplication()
    const names = Array.from({ length: 40 }, (_, index) => `u${index}`)
    const upsertion = upsertionOf('', 'pw')
    const creations = names.map((name) => aclOf('Allow Write on Topic:a', name))
    for (const ask of [
      () => asRoot(AlterUserScramCredentials, { upsertions: names.map((name) => ({ ...upsertion, name })) }),
      () => asRoot(CreateAcls, { creations }),
      () => asRoot(DeleteAcls, { filters: [ALL_ACLS] }),
      () => users.delete('u0') && '',
    ])
      assert.deepEqual([await ask(), sent.splice(0)], ['', [copies.digest()]])
  })

  it('require rights to the cluster, which DescribeCluster shows', async (t) => {
    const { add, annsClient, asAnn, kafka } = await secured(t)
    const { ALTER, CLUSTER_ACTION, CREATE, DESCRIBE } = AclOperation
    const shown = async () =>
      (await kafka.settled(annsClient.ask(DescribeCluster, { includeOperations: true })))
        .authorizedOperations &
      (ALTER | CLUSTER_ACTION | CREATE | DESCRIBE)
    for (const [api, request] of READS)
      assert.equal(await asAnn(api, request), 'CLUSTER_AUTHORIZATION_FAILED')
    assert.equal(await shown(), 0)
    await add('Allow Describe on Cluster:kafka-cluster')
    for (const [api, request] of READS) assert.equal(await asAnn(api, request), '')
    for (const [api, request] of CHANGES)
      assert.equal(await asAnn(api, request), 'CLUSTER_AUTHORIZATION_FAILED')
    await add('Allow All on Cluster:kafka-cluster')
    assert.equal(await shown(), ALTER | DESCRIBE)
    assert.equal(
      await asAnn(AlterUserScramCredentials, { upsertions: [upsertionOf('root', 'mine')] }),
      'CLUSTER_AUTHORIZATION_FAILED',
    )
  })
})

describe('ACLs', () => {
  it('of a producer allow offsets, but neither records nor changes of the topic', async (t) => {
    const { add, asAnn } = await secured(t)
    assert.equal(await add(...['Write', 'Create', 'Describe'].map((word) => `Allow ${word} on Topic:a`)), '')
    assert.equal(await asAnn(ListOffsets, { topics: [{ topic: 'a', partitions: [{}] }] }), '')
    const errors = [
      await asAnn(Fetch, fetchOf('a', [0])),
      await asAnn(AlterConfigs, { resources: [{ type: 2, name: 'a' }] }),
      await asAnn(CreatePartitions, { topics: [{ name: 'a' }] }),
    ]
    assert.deepEqual(errors, Array(3).fill('TOPIC_AUTHORIZATION_FAILED'))
  })

  it('are not stored again if they exist', async (t) => {
    const { acls, add } = await secured(t)
    const texts = ['Allow Read on Topic:a', 'Deny Read on Topic:a*']
    await add(...texts)
    const before = acls.get('ann')
    assert.equal(await add(...texts), '')
    assert.equal(acls.get('ann'), before)
  })

  it('of one user are accepted or refused together', async (t) => {
    const { acls, add, asRoot, kafka } = await secured(t)
    const creations = [
      ...['bob', 'ann', 'nobody', '*'].map((user) => aclOf('Allow All on Topic:*', user)),
      aclOf('Deny Describe on Topic:a'),
    ]
    const { results } = await kafka.ask(CreateAcls, { creations })
    assert.deepEqual(
      results.map(({ errorCode }) => errorCode),
      [0, ...Array(4).fill(ErrorCode.INVALID_REQUEST)],
    )
    assert.equal(await add('Deny Create on Topic:a'), 'INVALID_REQUEST')
    assert.equal(await asRoot(DeleteAcls, { filters: [{ ...ALL_ACLS, operation: 0 }] }), 'INVALID_REQUEST')
    const deleted = await kafka.ask(DeleteAcls, { filters: [ALL_ACLS] })
    assert.deepEqual(deleted.results[0]?.acls, [{ ...creations[0], errorCode: 0, errorMessage: null }])
    assert.deepEqual(acls.list(), [])
  })
})

describe('SCRAM credentials', () => {
  const eve = upsertionOf('eve', 'pw')

  it('are set, described and deleted by mechanism', async (t) => {
    const { asRoot, kafka, users } = await secured(t)
    const asked = { users: [{ name: 'eve' }] }
    await asRoot(AlterUserScramCredentials, {
      upsertions: [eve, { ...upsertionOf('eve', 'pw', 512), iterations: 5000 }],
    })
    assert.ok(kafka.test.broker.store.features.state.used.includes('hashed-users'))
    await asRoot(AlterUserScramCredentials, { deletions: [eve] })
    assert.deepEqual((await kafka.ask(DescribeUserScramCredentials, asked)).results[0]?.credentials, [
      { mechanism: 2, iterations: 5000 },
    ])
    await asRoot(AlterUserScramCredentials, { deletions: [{ name: 'eve', mechanism: 2 }] })
    assert.equal(await asRoot(DescribeUserScramCredentials, asked), 'RESOURCE_NOT_FOUND')
    assert.ok(users.get('eve')?.hashes)
  })

  it('change nothing if they are refused', async (t) => {
    const { asRoot, kafka, users } = await secured(t)
    const { features } = kafka.test.broker.store
    const before = users.list()
    const upsert = (...upsertions: (typeof eve)[]) => asRoot(AlterUserScramCredentials, { upsertions })
    for (const wrong of [
      { name: 'ann' },
      { name: '' },
      { iterations: 4095 },
      { iterations: 16_385 },
      { salt: Buffer.alloc(0) },
    ])
      assert.equal(await upsert({ ...eve, ...wrong }), 'UNACCEPTABLE_CREDENTIAL')
    assert.equal(await upsert(eve, eve), 'DUPLICATE_RESOURCE')
    assert.equal(await upsert({ ...eve, mechanism: 3 }), 'UNSUPPORTED_SASL_MECHANISM')
    assert.equal(await asRoot(AlterUserScramCredentials, { deletions: [eve] }), 'RESOURCE_NOT_FOUND')
    features.admit(RELEASE_0_2)
    assert.equal(await upsert(eve), 'UNSUPPORTED_VERSION')
    assert.deepEqual([users.list(), features.state.used], [before, []])
  })
})

describe('client quotas', () => {
  it('edit only the byte limits of users', async (t) => {
    const kafka = await TestKafka.open(t)
    const { settings } = kafka.server
    settings.quotas = 'send topic:a 1MiB/s; send client:* 200/s'
    await kafka.ask(AlterClientQuotas, quotaOf('ann', 1000))
    await kafka.ask(AlterClientQuotas, quotaOf(null, 50))
    assert.equal(
      settings.quotas,
      'send topic:a 1MiB/s; send client:* 200/s 50B/s; send client:ann 200/s 1000B/s',
    )
    const found = async (match: number, type = 'user') =>
      (
        await kafka.ask(DescribeClientQuotas, { components: [{ type, match, name: match ? null : 'ann' }] })
      ).entries.map(({ values }) => values[0]?.value)
    assert.deepEqual(
      [await found(0), await found(1), await found(2), await found(2, 'ip')],
      [[1000], [50], [50, 1000], []],
    )
    for (const name of ['ann', null]) await kafka.ask(AlterClientQuotas, quotaOf(name, undefined))
    assert.equal(settings.quotas, 'send topic:a 1MiB/s; send client:* 200/s')
  })

  it('change nothing if they are refused or only validated', async (t) => {
    const kafka = await TestKafka.open(t)
    for (const request of [
      ...['a*', 'a;b', ''].map((name) => quotaOf(name, 1)),
      ...[0, 1.5, Number.NaN].map((value) => quotaOf('ann', value)),
      quotaOf('ann', 1, 'request_percentage'),
      quotaOf('ann', 1, 'producer_byte_rate', 'client-id'),
    ])
      assert.equal(errorsIn(await kafka.ask(AlterClientQuotas, request)), 'INVALID_REQUEST')
    assert.equal(
      errorsIn(await kafka.ask(AlterClientQuotas, { ...quotaOf('ann', 1), validateOnly: true })),
      '',
    )
    kafka.test.broker.store.features.admit(RELEASE_0_2)
    assert.equal(
      errorsIn(await kafka.ask(AlterClientQuotas, quotaOf('ann', 1, 'consumer_byte_rate'))),
      'UNSUPPORTED_VERSION',
    )
    kafka.server.isClientLocal = false
    assert.equal(
      errorsIn(await kafka.ask(AlterClientQuotas, quotaOf('ann', 1))),
      'CLUSTER_AUTHORIZATION_FAILED',
    )
    assert.deepEqual(kafka.server.settings, {})
  })
})

describe('DescribeLogDirs', () => {
  it('sums the records of each queue, from memory and from files [sweep]', async (t) => {
    const kafka = await TestKafka.open(t)
    const { test } = kafka
    test.topic('a%b', 3)
    for (let index = 0; index < 5300; index++)
      test.put({ topic: 'a%b', queueId: index < 300 ? 0 : 1, body: 'x'.repeat(1 + (index % 97)) })
    await test.send({ topic: 'a%b', queueId: 0 })
    const queues = [0, 1].map((id) => test.broker.store.queues.existing('a%b', id) ?? assert.fail())
    const [short, long = 0] = queues.map((queue) =>
      [...Array(queue.maxOffset).keys()].reduce((sum, at) => sum + (queue.entrySync(at)?.bytes ?? 0), 0),
    )
    for (const asked of [null, [{ name: 'a.b', partitions: [0, 1, 1, 2, 3] }, ...topics]]) {
      const { dirs } = await kafka.ask(DescribeLogDirs, { topics: asked })
      const [first, second = 0, ...rest] =
        dirs[0]?.topics.flatMap(({ partitions }) => partitions.map(({ sizeBytes }) => sizeBytes)) ?? []
      assert.deepEqual([first, rest], [short, [0]])
      assert.equal(second, long)
      for (const queue of queues) queue.flush()
    }
  })
})

it('an offset commit needs Sub or Update on the topic, and a Deny stops only its own action', async (t) => {
  const { add, asAnn } = await secured(t)
  const commit = () =>
    asAnn(OffsetCommit, { groupId: 'g', topics: [{ name: 'a', partitions: [{ offset: 0 }] }] })
  await add('Allow Read on Group:g', 'Allow Alter on Topic:a', 'Allow AlterConfigs on Topic:a')
  assert.equal(await commit(), '')
  assert.equal(await add('Deny Read on Topic:a'), '')
  assert.equal(await commit(), '')
  assert.equal(await add('Deny Alter on Topic:a', 'Deny AlterConfigs on Topic:a'), '')
  assert.equal(await commit(), 'TOPIC_AUTHORIZATION_FAILED')
})

it('a share fetch needs Sub on group and topic, also after it has waited', async (t) => {
  const { add, annsClient, asAnn, kafka } = await secured(t)
  const member = { groupId: 'g', memberId: 'ann' }
  const { assignment } = await kafka.ask(ShareGroupHeartbeat, { ...member, names: ['a'] })
  const request = {
    ...member,
    maxRecords: 1,
    topics: [{ topicId: assignment?.topics[0]?.topicId, partitions: [{}] }],
  }
  assert.equal(await asAnn(ShareFetch, request), 'GROUP_AUTHORIZATION_FAILED')
  await add('Allow Read on Group:g')
  assert.equal(await asAnn(ShareFetch, request), 'TOPIC_AUTHORIZATION_FAILED')
  assert.equal(
    await asAnn(AlterConfigs, { resources: [{ type: ResourceType.GROUP, name: 'g' }] }),
    'GROUP_AUTHORIZATION_FAILED',
  )
  await add('Allow Read on Topic:a')
  assert.equal(await asAnn(ShareFetch, request), '')
  const waiting = annsClient.ask(ShareFetch, { ...request, maxWaitMs: 60_000 })
  await kafka.test.clock.advance(100)
  await add('Deny Read on Topic:a')
  await kafka.test.send({ topic: 'a' })
  assert.equal(errorsIn(await kafka.settled(waiting)), 'TOPIC_AUTHORIZATION_FAILED')
})
