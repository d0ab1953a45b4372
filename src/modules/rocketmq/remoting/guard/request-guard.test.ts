import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { testAccess } from '../../../../access/test-kit/test-access.ts'
import { AclTable } from '../../../../auth/acl-table.ts'
import { UserAuthority } from '../../../../auth/authority.ts'
import { decodeAcl } from '../../../../auth/policy.ts'
import { SecretBox } from '../../../../auth/secret-box.ts'
import { UserTable } from '../../../../auth/user-table.ts'
import { MqError } from '../../../../base/errors.ts'
import { SeededRandom } from '../../../../base/host/simulated/seeded-random.ts'
import { VirtualClock } from '../../../../base/host/simulated/virtual-clock.ts'
import { SMALL_BODY_BYTES } from '../../../../base/long-requests.ts'
import { runToEnd } from '../../../../base/steps.ts'
import { encodeHeartbeatData } from '../../../../protocol/body/heartbeat-data.ts'
import { encodeLockBatch } from '../../../../protocol/body/lock-batch.ts'
import { FRAME_PREFIX_BYTES, SerializeType } from '../../../../protocol/frame/frame.ts'
import { HeaderScan } from '../../../../protocol/frame/header-scan.ts'
import { encodeCommand } from '../../../../protocol/frame/remoting-command.ts'
import { RequestCode, requestCodeName } from '../../../../protocol/frame/request-code.ts'
import { RequestSigner } from '../../../../protocol/frame/signature.ts'
import { ALL_CODES, allRequests } from '../../../../server/test-kit/test-requests.ts'
import { amqpCalls } from '../../../amqp/admin/calls.ts'
import { encodeBatchAcks } from '../../model/bodies/batch-ack.ts'
import { RequestGuard } from './request-guard.ts'
import { SourceAddresses } from './source-addresses.ts'

interface Entry {
  readonly resource: string
  readonly actions: readonly string[]
}

/** All users. Their password is their name. */
const policies: Readonly<Record<string, readonly Entry[]>> = {
  reader: [
    { resource: 'Topic:mine', actions: ['Sub'] },
    { resource: 'Group:mine', actions: ['Sub'] },
  ],
  writer: [{ resource: 'Topic:mine', actions: ['Pub'] }],
  tenant: [
    { resource: 'Topic:other', actions: ['All'] },
    { resource: 'Group:other', actions: ['All'] },
  ],
  admin: [{ resource: '*', actions: ['All'] }],
  nobody: [],
}

/** Returns the topic of a record in a log with 10 records: mine for even offsets, other for odd ones. */
function topicOfRecord(offset: number): string | undefined {
  if (offset < 0 || offset >= 10) return undefined
  return offset % 2 === 0 ? 'mine' : 'other'
}

class Bench {
  readonly logged: unknown[] = []
  readonly guard: RequestGuard
  readonly users: UserTable
  readonly #scan = new HeaderScan()
  readonly #connection = { address: '10.0.0.1:5000', remote: { host: '10.0.0.1', port: 5000 } }

  constructor() {
    const random = new SeededRandom(1)
    const users = new UserTable(new SecretBox(random.bytes(32), random))
    this.users = users
    const acls = new AclTable()
    for (const [name, entries] of Object.entries(policies)) {
      users.create(name, { password: name })
      const body = { policies: [{ entries: entries.map((entry) => ({ ...entry, decision: 'Allow' })) }] }
      if (entries.length > 0) acls.put(decodeAcl(Buffer.from(JSON.stringify(body)), `User:${name}`))
    }
    users.create('root', { password: 'root', userType: 'Super' })
    const note = (fields: object, text: string): number => this.logged.push([text, fields])
    const host = { clock: new VirtualClock(0), log: { debug() {}, info: note, warn: note, error: note } }
    this.guard = new RequestGuard({
      access: testAccess({ host, quotas: undefined }, { authority: new UserAuthority(users, acls, true) }),
      declarationOf: allRequests.declarationOf,
      sources: new SourceAddresses('key'),
      clusterName: 'c',
      topicOfRecord,
    })
  }

  /**
   * Returns the error message, or undefined if the request is allowed.
   * @param meanwhile called before the check of a large body
   */
  refusal(frame: Buffer, meanwhile?: () => void): string | undefined {
    const headerEnd = FRAME_PREFIX_BYTES + frame.readUIntBE(5, 3)
    this.#scan.read(frame, FRAME_PREFIX_BYTES, headerEnd, frame[4] ?? 0)
    try {
      const check = this.guard.check(this.#connection, this.#scan, headerEnd, frame.length)
      if (!check) return undefined
      meanwhile?.()
      runToEnd(check(frame.subarray(headerEnd)))
      return undefined
    } catch (error) {
      if (error instanceof MqError && error.kind === 'noPermission') return error.message
      throw error
    }
  }

  mayDo(user: string, request: { code: number; extFields?: Record<string, string>; body?: Buffer }): boolean {
    return this.refusal(signed(user, request)) === undefined
  }
}

/** Adds fields to a frame with a binary header, before the existing ones. */
function withFieldsFirst(frame: Buffer, fields: Readonly<Record<string, string>>): Buffer {
  const added = Object.entries(fields).map(([name, value]) => {
    const bytes = Buffer.alloc(6 + name.length + value.length)
    bytes.writeUInt16BE(name.length)
    bytes.write(name, 2)
    bytes.writeInt32BE(value.length, 2 + name.length)
    bytes.write(value, 6 + name.length)
    return bytes
  })
  const addedBytes = Buffer.concat(added)
  // code, language, version, opaque, flag, then the remark
  const fieldsAt = FRAME_PREFIX_BYTES + 13 + 4 + frame.readInt32BE(FRAME_PREFIX_BYTES + 13)
  const longer = Buffer.concat([frame.subarray(0, fieldsAt + 4), addedBytes, frame.subarray(fieldsAt + 4)])
  longer.writeInt32BE(frame.readInt32BE(fieldsAt) + addedBytes.length, fieldsAt)
  longer.writeInt32BE(frame.readInt32BE(0) + addedBytes.length)
  longer.writeUIntBE(frame.readUIntBE(5, 3) + addedBytes.length, 5, 3)
  return longer
}

function signed(
  user: string,
  {
    code,
    extFields = {},
    body = Buffer.alloc(0),
  }: { code: number; extFields?: Record<string, string>; body?: Buffer },
  serializeType: number = SerializeType.JSON,
): Buffer {
  const signer = new RequestSigner({ accessKey: user, secretKey: user })
  return encodeCommand({ code, opaque: 1, extFields: signer.signed(extFields, body), body }, serializeType)
}

/** Returns a request about topic and group `mine`, with all fields that any right uses. */
function aboutMine(code: number): { code: number; extFields: Record<string, string>; body: Buffer } {
  const extFields = {
    topic: 'mine',
    b: 'mine',
    group: 'mine',
    consumerGroup: 'mine',
    groupName: 'mine',
    topicList: 'mine',
    compareGroup: 'mine',
    srcGroup: 'mine',
    destGroup: 'mine',
    offset: '2',
    commitLogOffset: '2',
    msgId: `7F000001${'00002A9F'}${'0000000000000002'}`,
    parentTopic: 'mine',
  }
  return { code, extFields, body: bodies[requestCodeName(code) ?? ''] ?? Buffer.alloc(0) }
}

const bodies: Readonly<Record<string, Buffer>> = {
  HEART_BEAT: heartbeatOf('mine', 'mine'),
  LOCK_BATCH_MQ: lockOf('mine'),
  UNLOCK_BATCH_MQ: lockOf('mine'),
  BATCH_ACK_MESSAGE: acksOf('mine'),
  LITE_SUBSCRIPTION_CTL: Buffer.from(
    '{"subscriptionSet":[{"action":"PARTIAL_ADD","clientId":"i","group":"mine","topic":"mine"}]}',
  ),
  CHECK_CLIENT_CONFIG: Buffer.from(
    '{"clientId":"i","group":"mine","subscriptionData":{"topic":"mine","subString":"*","expressionType":"SQL92"}}',
  ),
  QUERY_ASSIGNMENT: Buffer.from('{"topic":"mine","consumerGroup":"mine","clientId":"i"}'),
  SET_MESSAGE_REQUEST_MODE: Buffer.from('{"topic":"mine","consumerGroup":"mine","mode":"POP"}'),
  UPDATE_AND_CREATE_TOPIC_LIST: Buffer.from('{"topicConfigList":[{"topicName":"mine"}]}'),
  TERN_CHECK_TOPIC_LIST: Buffer.from('{"topicConfigList":[{"topicName":"mine"}]}'),
  TERN_CHECK_GROUP_LIST: Buffer.from('{"groupConfigList":[{"groupName":"mine"}]}'),
  UPDATE_AND_CREATE_SUBSCRIPTIONGROUP: Buffer.from('{"groupName":"mine"}'),
  UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST: Buffer.from('{"groupConfigList":[{"groupName":"mine"}]}'),
}

function heartbeatOf(group: string, topic: string): Buffer {
  const subscription = {
    topic,
    subString: '*',
    tagsSet: [],
    codeSet: [],
    subVersion: 1n,
    expressionType: 'TAG',
  }
  return encodeHeartbeatData({
    clientID: 'i',
    producerGroups: ['p'],
    heartbeatFingerprint: 0,
    withoutSub: false,
    consumers: [
      {
        groupName: group,
        consumeType: 'CONSUME_PASSIVELY',
        messageModel: 'CLUSTERING',
        unitMode: false,
        consumeFromWhere: 'CONSUME_FROM_LAST_OFFSET',
        subscriptionDataSet: [{ ...subscription, classFilterMode: false }],
      },
    ],
  })
}

function acksOf(...topics: string[]): Buffer {
  const numbers = { startOffset: 0, queueId: 0, reviveQueueId: 0, popTimeMs: 0, invisibleMs: 0 }
  return encodeBatchAcks(
    'b',
    topics.map((topic) => ({ consumerGroup: 'mine', topic, origin: '0', ...numbers, offsetDiffs: [0] })),
  )
}

function lockOf(topic: string): Buffer {
  const queues = [{ topic, brokerName: 'b', queueId: 0 }]
  return encodeLockBatch({ consumerGroup: 'mine', clientId: 'i', onlyThisBroker: false, queues })
}

describe('the rights to requests', () => {
  const bench = new Bench()

  it('checks each of thousands of queues in a request', () => {
    const mayLock = (last: string): boolean => {
      const queues = [...Array(3000).fill('mine'), last].map((topic, queueId) => ({
        topic,
        brokerName: 'b',
        queueId,
      }))
      const body = encodeLockBatch({ consumerGroup: 'mine', clientId: 'c', onlyThisBroker: false, queues })
      return new Bench().mayDo('reader', { code: RequestCode.LOCK_BATCH_MQ, body })
    }
    assert.deepEqual([mayLock('mine'), mayLock('other')], [true, false])
  })

  it('R25: exist only for the codes of RocketMQ, among all 65,536 and those of pop [sweep]', () => {
    const known = new Set<number>(Object.values(ALL_CODES))
    const wide = Array.from({ length: 300 }, (_, index) => 200_000 + index)
    for (const code of [...Array(65_536).keys(), ...wide, -1, 2 ** 31 - 1]) {
      if (known.has(code)) continue
      assert.equal(allRequests.declarationOf(code), undefined, `code ${code}`)
      // checks complete requests for some of the codes
      if (code % 61 !== 0) continue
      assert.match(
        bench.refusal(signed('root', { code })) ?? 'passed',
        /has no right to request/,
        `code ${code}`,
      )
    }
  })

  it('are denied without an access key or with a wrong signature, for every code', () => {
    for (const code of Object.values(ALL_CODES)) {
      const { extFields, body } = aboutMine(code)
      const anonymous = encodeCommand({ code, opaque: 1, extFields, body }, SerializeType.JSON)
      assert.equal(bench.refusal(anonymous), 'the request is not signed')
      const frame = encodeCommand(
        { code, opaque: 1, extFields: { ...extFields, AccessKey: 'root', Signature: 'x'.repeat(28) }, body },
        SerializeType.JSON,
      )
      assert.equal(bench.refusal(frame), 'check signature failed')
    }
  })

  it('G21: are decided by the table for every code and every kind of user (R25, issue apache/rocketmq#5970) [sweep]', () => {
    const allowed: Record<string, string[]> = {
      reader: [],
      writer: [],
      tenant: [],
      nobody: [],
      root: [],
    }
    // addresses of brokers, and lists that their handlers filter
    const forAll = [
      'GET_ALL_TOPIC_LIST_FROM_NAMESERVER',
      'GET_BROKER_CLUSTER_INFO',
      'GET_HAS_UNIT_SUB_TOPIC_LIST',
      'GET_HAS_UNIT_SUB_UNUNIT_TOPIC_LIST',
      'GET_TOPICS_BY_CLUSTER',
      'GET_UNIT_TOPIC_LIST',
      // test/e2e/mqtt/mqtt-verbs.test.ts proves that their handlers check each topic name
      'TERN_LIST_RETAINED_BRANCHES',
      'TERN_LIST_RETAINED',
      'TERN_DELETE_RETAINED',
      'TERN_TAIL_FILTER',
      'TERN_PUBLISH_TO_SESSIONS',
      // test/e2e/amqp/queue-verbs.test.ts proves that each of their handlers checks the virtual host
      ...Object.keys(amqpCalls).filter(
        (name) => name !== 'TERN_REPORT_QUEUES' && !name.includes('DEFINITION'),
      ),
    ]
    for (const [name, code] of Object.entries(ALL_CODES)) {
      for (const [user, names] of Object.entries(allowed))
        if (user !== 'root' && forAll.includes(name)) assert.ok(bench.mayDo(user, aboutMine(code)), name)
        else if (bench.mayDo(user, aboutMine(code))) names.push(name)
    }
    assert.deepEqual(allowed.reader?.sort(), [
      'ACK_MESSAGE',
      'BATCH_ACK_MESSAGE',
      'CHANGE_MESSAGE_INVISIBLETIME',
      'CHECK_CLIENT_CONFIG',
      'CONSUMER_SEND_MSG_BACK',
      'CONSUME_MESSAGE_DIRECTLY',
      'GET_CONSUMER_LIST_BY_GROUP',
      'GET_EARLIEST_MSG_STORETIME',
      'GET_LITE_CLIENT_INFO',
      'GET_LITE_GROUP_INFO',
      'GET_LITE_TOPIC_INFO',
      'GET_MAX_OFFSET',
      'GET_MIN_OFFSET',
      'GET_PARENT_TOPIC_INFO',
      'GET_ROUTEINFO_BY_TOPIC',
      'HEART_BEAT',
      'LITE_PULL_MESSAGE',
      'LITE_SUBSCRIPTION_CTL',
      'LOCK_BATCH_MQ',
      'NOTIFICATION',
      'PEEK_MESSAGE',
      'POLLING_INFO',
      'POP_LITE_MESSAGE',
      'POP_MESSAGE',
      'PULL_MESSAGE',
      'QUERY_ASSIGNMENT',
      'QUERY_CONSUMER_OFFSET',
      'QUERY_MESSAGE',
      'SEARCH_OFFSET_BY_TIMESTAMP',
      'TERN_GET_PARTITIONS',
      'TERN_GET_PROTOCOLS',
      'TERN_GET_RECORD_KIND',
      'TERN_LIST_KAFKA_TRANSACTIONS',
      'TRIGGER_LITE_DISPATCH',
      'UNLOCK_BATCH_MQ',
      'UNREGISTER_CLIENT',
      'UPDATE_CONSUMER_OFFSET',
      'VIEW_MESSAGE_BY_ID',
    ])
    assert.deepEqual(allowed.writer?.sort(), [
      'END_TRANSACTION',
      'GET_ROUTEINFO_BY_TOPIC',
      'RECALL_MESSAGE',
      'SEND_BATCH_MESSAGE',
      'SEND_MESSAGE',
      'SEND_MESSAGE_V2',
      'SEND_REPLY_MESSAGE',
      'SEND_REPLY_MESSAGE_V2',
      'TERN_GET_PARTITIONS',
      'TERN_GET_PROTOCOLS',
    ])
    assert.deepEqual(allowed.tenant, [])
    assert.deepEqual(allowed.nobody, [])
    const all = Object.keys(ALL_CODES)
    const forNobody = all.filter((name) => !allowed.root?.includes(name))
    assert.deepEqual(forNobody.sort(), [
      'BROKER_CLOSE_CHANNEL_REQUEST',
      'CHECK_NOT_ACTIVE_BROKER_REQUEST',
      'CHECK_TRANSACTION_STATE',
      'GET_BROKER_LIVE_INFO_REQUEST',
      'GET_CONSUMER_STATUS_FROM_CLIENT',
      'GET_SYNC_STATE_DATA_REQUEST',
      'NOTIFY_CONSUMER_IDS_CHANGED',
      'NOTIFY_UNSUBSCRIBE_LITE',
      'PUSH_REPLY_MESSAGE_TO_CLIENT',
      'RAFT_BROKER_HEART_BEAT_EVENT_REQUEST',
      'RESET_CONSUMER_CLIENT_OFFSET',
      'RESET_CONSUMER_OFFSET_IN_CONSUMER',
      'TERN_STATE_ORIGIN',
    ])
    // no policy gives the rights of a broker
    assert.deepEqual(
      allowed.root
        ?.filter((name) => !bench.mayDo('admin', aboutMine(ALL_CODES[name] ?? assert.fail(name))))
        .sort(),
      [
        'TERN_ADD_READERS',
        'TERN_ADOPT_GROUP',
        'TERN_AWAIT_CATALOGUE',
        'TERN_CALL_GROUP',
        'TERN_CHECK_TRUST',
        'TERN_COMMIT_CATALOGUE',
        'TERN_GET_CATALOGUE_HEAD',
        'TERN_GET_COPIES',
        'TERN_GET_DRAIN_OBSTACLES',
        'TERN_GET_READERS',
        'TERN_GET_REMAINS',
        'TERN_LIST_VERSIONS',
        'TERN_ORDER_RELAY',
        'TERN_POLL_FEEDS',
        'TERN_PROBE_CATALOGUE',
        'TERN_RAISE_CATALOGUE_LEVEL',
        'TERN_READ_CATALOGUE',
        'TERN_RELAY_CLIENT',
        'TERN_RESOLVE_DISPUTES',
        'TERN_SET_KEEPER',
        'TERN_STORE_COPIES',
        'TERN_VACATE_HOSTS',
      ],
    )
  })

  it('depend on the topic of a stored message, not on the topic in the request', () => {
    const view = (offset: number) => ({
      code: RequestCode.VIEW_MESSAGE_BY_ID,
      extFields: { offset: String(offset), topic: 'mine' },
    })
    assert.deepEqual([bench.mayDo('reader', view(2)), bench.mayDo('reader', view(3))], [true, false])
    const back = (offset: number) => ({
      code: RequestCode.CONSUMER_SEND_MSG_BACK,
      extFields: { group: 'mine', originTopic: 'mine', offset: String(offset) },
    })
    assert.deepEqual([bench.mayDo('reader', back(4)), bench.mayDo('reader', back(5))], [true, false])
    // Java clients respond to a check with the second topic
    for (const topic of ['mine', 'RMQ_SYS_TRANS_HALF_TOPIC']) {
      const end = (commitLogOffset: string) => ({
        code: RequestCode.END_TRANSACTION,
        extFields: { topic, commitLogOffset },
      })
      assert.deepEqual([bench.mayDo('writer', end('6')), bench.mayDo('writer', end('7'))], [true, false])
    }
  })

  it('depend on the group if a topic is its retry topic', () => {
    const pull = (topic: string) => ({
      code: RequestCode.PULL_MESSAGE,
      extFields: { topic, consumerGroup: 'mine' },
    })
    const topics = [
      'mine',
      '%RETRY%mine',
      '%RETRY%mine_mine',
      '%RETRY%mine+mine',
      '%RETRY%mine_other',
      '%RETRY%mine+other',
      '%RETRY%other',
      '%RETRY%mines',
      'other',
    ]
    assert.deepEqual(
      topics.filter((topic) => bench.mayDo('reader', pull(topic))),
      topics.slice(0, 4),
    )
    const send = (b: string) => ({ code: RequestCode.SEND_MESSAGE_V2, extFields: { a: 'mine', b } })
    assert.equal(bench.mayDo('reader', send('%RETRY%mine')), true)
    assert.equal(bench.mayDo('reader', send('%RETRY%other')), false)
    assert.equal(bench.mayDo('writer', send('%RETRY%mine')), false)
  })

  it('are all required if a body contains several topics or groups', () => {
    for (const body of [heartbeatOf('mine', 'other'), heartbeatOf('other', 'mine')])
      assert.equal(bench.mayDo('reader', { code: RequestCode.HEART_BEAT, body }), false)
    assert.equal(bench.mayDo('reader', { code: RequestCode.LOCK_BATCH_MQ, body: lockOf('other') }), false)
    const body = acksOf('mine', 'other')
    assert.equal(bench.mayDo('reader', { code: RequestCode.BATCH_ACK_MESSAGE, body }), false)
  })

  it('are denied if a request contains no topic or group', () => {
    for (const code of [
      RequestCode.PULL_MESSAGE,
      RequestCode.SEND_MESSAGE,
      RequestCode.DELETE_TOPIC_IN_BROKER,
    ])
      assert.equal(bench.mayDo('root', { code }), false)
  })
})

describe('RequestGuard', () => {
  const send = { code: RequestCode.SEND_MESSAGE_V2, extFields: { b: 'mine' }, body: Buffer.from('body') }

  it('accepts signatures in both header formats', () => {
    for (const type of [SerializeType.JSON, SerializeType.ROCKETMQ])
      assert.equal(new Bench().refusal(signed('writer', send, type)), undefined)
  })

  it('detects every change of a signed request', () => {
    const bench = new Bench()
    const frame = signed('writer', send)
    for (const word of ['mine', 'body']) {
      const changed = Buffer.from(frame)
      const at = changed.lastIndexOf(word)
      changed[at] = (changed[at] ?? 0) ^ 1
      assert.equal(bench.refusal(changed), 'check signature failed', word)
    }
  })

  it('does not reveal whether an access key exists', () => {
    const bench = new Bench()
    const responses = ['writer', 'who'].map((accessKey) => {
      const signer = new RequestSigner({ accessKey, secretKey: 'wrong' })
      const extFields = signer.signed(send.extFields, send.body)
      return bench.refusal(encodeCommand({ ...send, opaque: 1, extFields }, SerializeType.JSON))
    })
    assert.deepEqual(responses, ['check signature failed', 'check signature failed'])
  })

  it('rejects field names that parsers could read differently', () => {
    const text = (extFields: string): Buffer => {
      const header = Buffer.from(`{"code":310,"opaque":1,"extFields":{"AccessKey":"writer",${extFields}}}`)
      const prefix = Buffer.alloc(8)
      prefix.writeInt32BE(4 + header.length)
      prefix.writeInt32BE(header.length, 4)
      return Buffer.concat([prefix, header])
    }
    for (const fields of ['"b":"mine","b":"other"', '"b":"mine","\\u0062":"other"'])
      assert.equal(new Bench().refusal(text(fields)), 'a field is duplicated or escaped')
  })

  it('accepts fields that a Java client wrote twice into a binary header, and signed once', () => {
    const signer = new RequestSigner({ accessKey: 'writer', secretKey: 'writer' })
    const extFields = signer.signed(send.extFields, send.body)
    const frame = encodeCommand({ ...send, opaque: 1, extFields }, SerializeType.ROCKETMQ)
    assert.equal(new Bench().refusal(withFieldsFirst(frame, send.extFields)), undefined)
    const other = new Bench().refusal(withFieldsFirst(frame, { ...send.extFields, b: 'other' }))
    assert.equal(other, 'a field is duplicated or escaped')
  })

  it('logs rejected requests once per second', () => {
    const bench = new Bench()
    bench.mayDo('writer', send)
    for (let i = 0; i < 100; i++) bench.mayDo('writer', { code: RequestCode.UPDATE_BROKER_CONFIG })
    assert.equal(bench.logged.length, 1)
    const [refused] = bench.logged.map((entry) => JSON.stringify(entry))
    assert.match(refused ?? '', /requests refused.*Cluster:c/)
  })
})

describe('requests of one connection', () => {
  it('are refused as soon as their user has another password or is deleted', () => {
    const bench = new Bench()
    const send = { code: RequestCode.SEND_MESSAGE, extFields: { topic: 'mine' } }
    assert.ok(bench.mayDo('writer', send))
    bench.users.update('writer', { password: 'another' })
    assert.ok(!bench.mayDo('writer', send))
    assert.ok(bench.mayDo('admin', send))
    bench.users.delete('admin')
    assert.ok(!bench.mayDo('admin', send))
  })

  it('keep their user while a large body is checked', () => {
    const bench = new Bench()
    const mqSet = [{ topic: 'mine', brokerName: 'b', queueId: 0 }]
    const json = JSON.stringify({ consumerGroup: 'mine', clientId: 'c', mqSet })
    const lock = { code: RequestCode.LOCK_BATCH_MQ, body: Buffer.from(json.padStart(SMALL_BODY_BYTES + 1)) }
    const others: boolean[] = []
    const refusal = bench.refusal(signed('nobody', lock), () => others.push(bench.mayDo('root', lock)))
    assert.deepEqual(others, [true])
    assert.match(refusal ?? '', /User:nobody has no permission/)
  })
})

describe('a forwarded call', () => {
  it('can be made for a super user only by a super user', () => {
    const bench = new Bench()
    const mayForward = (sender: string, user: string): boolean =>
      bench.mayDo(sender, { code: RequestCode.TERN_FORWARD_KAFKA_CALL, extFields: { user } })
    assert.equal(mayForward('admin', 'root'), false)
    assert.equal(mayForward('admin', 'reader'), true)
    assert.equal(mayForward('root', 'root'), true)
  })
})
