// Checks of the command line, `ternmq <noun> <verb>`. It must do the same with TernMQ and with the
// real RocketMQ, and report commands that only one of them supports.

import assert from 'node:assert/strict'
import { connect, Reject } from '../../../dist/client/index.js'
import { decodeMessage, encodeMessage } from '../../../dist/protocol/message/message-codec.js'
import { runChecks, until } from './checks.mjs'
import { dashboardChecks } from './cli-dashboard.mjs'
import { deviceChecks } from './cli-devices.mjs'
import { incidentChecks } from './cli-incident.mjs'
import { messageChecks } from './cli-messages.mjs'
import { mqttChecks } from './cli-mqtt.mjs'
import { queueChecks } from './cli-queues.mjs'
import { reportChecks } from './cli-reports.mjs'
import { CommandLine } from './command-line.mjs'

const [namesrv, accessKey, secretKey, ...chosen] = process.argv.slice(2)
const credentials = { accessKey, secretKey }
const client = await connect({ namesrv, ...credentials })
const traced = await connect({ namesrv, ...credentials, trace: true })
const producer = client.producer({ group: 'cli-producers', timeoutMs: 15_000 })
const cli = new CommandLine(namesrv, credentials)

const [broker] = (await cli.value('broker', 'list')).map(({ address }) => address)
const brokerName = 'broker-a'
const isTernmq = (await cli.run('offset', 'changes')).exitCode === 0

/** Creates a topic for one check and waits until messages can be sent to it. */
async function newTopic(name, queues = 2) {
  await cli.value('topic', 'create', name, '--queues', String(queues))
  await until(async () => (await client.admin.queues(name).catch(() => [])).length === queues)
  return name
}

/**
 * Sends messages and waits until they can be read: RocketMQ makes a message visible shortly after
 * its response.
 */
async function send(topic, bodies) {
  const ends = new Map()
  for (const [index, body] of bodies.entries()) {
    const { queue, queueOffset } = await producer.send({ topic, body }, { queueIndex: index })
    ends.set(queue, queueOffset + 1)
  }
  for (const [queue, end] of ends) await until(async () => (await client.admin.maxOffset(queue)) >= end)
}

/** Consumes the existing messages, commits and closes the consumer. */
async function consume(group, topic, count) {
  let seen = 0
  const consumer = client.consumer({ group, topic, from: 'earliest' })
  void consumer.run(() => {
    seen++
  })
  await until(() => seen >= count)
  await consumer.close()
}

const sum = (rows, column) => rows.reduce((total, row) => total + row[column], 0)

/**
 * Sends a transactional message that is never committed or rolled back. The broker parks it after
 * some time; the last check waits for that.
 */
async function neverEnd() {
  const topic = await newTopic('cli-transactions', 1)
  const transactions = client.transactionProducer({ group: 'cli-transactions', check: async () => 'unknown' })
  await transactions.send({ topic, body: 'undecided', keys: 'undecided' }, async () => 'unknown')
}

const checks = {
  async topics() {
    await neverEnd()
    const topic = await newTopic('cli-topics')
    cli.files.set(
      'topics.json',
      JSON.stringify([{ topicName: 'cli-many', readQueueNums: 3, writeQueueNums: 3, perm: 6 }]),
    )
    await cli.value('topic', 'create-many', 'topics.json')
    await until(async () => (await cli.value('topic', 'list')).some((row) => row.topic === 'cli-many'))
    const [route] = await cli.value('topic', 'route', topic)
    assert.deepEqual(
      [route.broker, route.addresses, route.readQueues, route.perm],
      [brokerName, `0=${broker}`, 2, 'RW-'],
    )
    await send(topic, ['a', 'b', 'c'])
    const status = await cli.value('topic', 'status', topic)
    assert.deepEqual(
      status.map(({ queue, messages }) => [queue, messages]),
      [
        [0, 2],
        [1, 1],
      ],
    )
    assert.deepEqual(await cli.value('topic', 'clusters', topic), [{ cluster: 'DefaultCluster' }])
    await cli.value('topic', 'create', topic, '--queues', '4', '--order', 'true')
    await cli.value('topic', 'create', topic, '--perm', '4')
    const described = await cli.value('topic', 'describe', topic)
    assert.deepEqual(
      described.slice(0, 4).map(({ setting, value }) => `${setting}=${value}`),
      ['readQueues=4', 'writeQueues=4', 'perm=R--', 'order=true'],
    )
    await until(async () => (await cli.value('topic', 'route', topic))[0].perm === 'R--')
    assert.equal(
      (await cli.value('topic', 'route', topic))[0].readQueues,
      4,
      'a change keeps the values that it does not name',
    )
    assert.deepEqual(await cli.value('topic', 'order', topic), [{ topic, queues: `${brokerName}:4` }])
    await cli.value('topic', 'order', topic, '--method', 'delete')
    assert.deepEqual(await cli.value('topic', 'order', topic), [])
    const [perm] = await cli.value('topic', 'perm', topic, '6')
    assert.deepEqual([perm.before, perm.now], ['R--', 'RW-'])
    const allocation = await cli.value('topic', 'allocate', topic, 'c1,c2')
    assert.deepEqual(
      allocation.map((row) => row.client),
      ['c1', 'c1', 'c2', 'c2'],
    )
    await cli.value('topic', 'clean-unused')
    await cli.value('topic', 'delete', topic, '--yes')
    await until(async () => !(await cli.value('topic', 'list')).some((row) => row.topic === topic))
    assert.match(await cli.fail('topic', 'status', topic), /does not exist\n {2}ternmq topic list/)
    assert.match(
      await cli.fail('topic', 'delete', 'cli-many'),
      /deletes topic cli-many .* Add --yes to confirm/,
    )
  },

  async insides() {
    const topic = await newTopic('cli-insides')
    const group = 'cli-insides'
    const handled = []
    const consumer = client.consumer({ group, topic, from: 'earliest', concurrency: 3 })
    void consumer.run(async ({ text }, { signal }) => {
      handled.push(text)
      if (text === 'slow' && handled.length <= 3)
        await new Promise((resolve) => signal.addEventListener('abort', resolve))
      if (text === 'wrong' && handled.length > 3) throw new Error('not today')
    })
    await send(topic, ['slow', 'wrong', 'right'])
    await until(() => handled.length === 3)
    const rows = await cli.value('group', 'status', group)
    const queues = rows.filter((row) => row.topic === topic)
    assert.deepEqual(queues.map(({ queue, commitOffset, cached }) => [queue, commitOffset, cached]).sort(), [
      [0, 0, 1],
      [1, 1, 0],
    ])
    const [{ client: clientId }] = rows
    const stacks = await cli.values('group', 'status', group, '--client', clientId, '--stack')
    assert.match(stacks.find(({ stack }) => stack).stack, /^1 of 3 handlers running\n\S+ of .*cli-insides/)
    const { messageId } = await producer.send({ topic, body: 'wrong' })
    await until(() => handled.length >= 4)
    const words = ['message', 'get', topic, messageId, '--group', group, '--consumer', clientId]
    const outcome = await cli.value(...words)
    assert.deepEqual([outcome.result, outcome.remark], ['CR_THROW_EXCEPTION', 'not today'])
    await consumer.close({ drainMs: 0 })
  },

  async groups() {
    const topic = await newTopic('cli-groups')
    await cli.value('group', 'create', 'cli-groups', '--retry-max', '3')
    await cli.value('group', 'create', 'cli-groups', '--orderly', 'true')
    const [config] = await cli.value('group', 'config', 'cli-groups')
    assert.deepEqual([config.retryMaxTimes, config.consumeMessageOrderly], [3, true])
    cli.files.set('groups.json', JSON.stringify([{ groupName: 'cli-group-many', retryMaxTimes: 7 }]))
    await cli.value('group', 'create-many', 'groups.json')
    assert.equal((await cli.value('group', 'config', 'cli-group-many'))[0].retryMaxTimes, 7)
    await cli.value('group', 'mode', 'cli-groups', topic, 'POP')
    await cli.value('group', 'mode', 'cli-groups', topic, 'PULL')
    const readable = await cli.value('group', 'readable', 'cli-groups', topic, '--readable', 'false')
    assert.deepEqual(readable, { group: 'cli-groups', readable: false, topic })
    await cli.value('group', 'readable', 'cli-groups', topic, '--readable', 'true')
    assert.match(
      await cli.fail('group', 'clients', 'cli-groups'),
      /No consumer of group cli-groups is connected/,
    )
    await send(topic, ['a', 'b'])
    const consumer = client.consumer({ group: 'cli-groups', topic, from: 'earliest' })
    void consumer.run(() => undefined)
    await until(async () => (await cli.run('group', 'clients', 'cli-groups')).exitCode === 0)
    await until(async () => {
      const rows = await cli.value('group', 'progress', 'cli-groups', '--clients', '--topic', topic)
      return rows.length === 2 && sum(rows, 'lag') === 0
    })
    const [{ clientId }] = await cli.value('group', 'clients', 'cli-groups')
    assert.match(clientId, /@/)
    const ofClient = await cli.value('group', 'status', 'cli-groups', '--client', clientId)
    assert.deepEqual(
      ofClient.filter((row) => row.topic === topic).map(({ queue, commitOffset }) => [queue, commitOffset]),
      [
        [0, 1],
        [1, 1],
      ],
    )
    const [row] = (await cli.value('group', 'list')).filter(({ group }) => group === 'cli-groups')
    assert.deepEqual([row.clients, row.lag], [1, 0])
    await until(async () =>
      (await cli.value('group', 'producers')).some(({ group }) => group === 'cli-producers'),
    )
    assert((await cli.value('group', 'producers', 'cli-producers', '--cluster', 'DefaultCluster')).length > 0)
    await consumer.close()
    await cli.value('group', 'delete', 'cli-group-many', '--offsets', '--yes')
    assert.match(
      await cli.fail('group', 'config', 'cli-group-many'),
      /does not exist on these brokers\n {2}ternmq group list/,
    )
    assert.match(await cli.fail('group', 'progress', 'cli-group-many'), /group cli-group-many does not exist/)
  },

  async messages() {
    const topic = await newTopic('cli-messages')
    const sent = await cli.value(
      ...['message', 'send', topic, 'hello', '--tag', 'A', '--keys', 'k1 k2', '--property', 'city=Bern'],
      ...['--broker', brokerName, '--queue', '1'],
    )
    assert.deepEqual([sent.status, sent.queue, sent.offset], ['SEND_OK', 1, 0])
    await until(async () => (await cli.value('message', 'find', topic, 'k2')).length === 1)
    for (const id of [sent.id, sent.offsetId]) {
      const found = await cli.value('message', 'get', topic, id)
      assert.deepEqual([found.body, found.tag, found.id], ['hello', 'A', sent.id])
      assert.match(found.properties, /city=Bern/)
    }
    await cli.value('message', 'send', topic, 'other', '--tag', 'B', '--broker', brokerName, '--queue', '1')
    const printed = () => cli.value('message', 'print', topic, '--tags', 'B')
    await until(async () => (await printed()).length > 0)
    assert.deepEqual(
      (await printed()).map(({ body }) => body),
      ['other'],
    )
    assert.deepEqual(await cli.value('message', 'print', topic, '--to', 'now-1h'), [])
    assert.equal((await cli.value('message', 'at', topic, brokerName, '1', '1')).body, 'other')
    assert.match(await cli.fail('message', 'at', topic, brokerName, '1', '7'), /no message at 7/)
    const entries = await cli.value('message', 'entries', topic, '--queue', '1')
    assert.deepEqual(
      entries.map(({ index, tagsCode }) => [index, tagsCode]),
      [
        [0, '65'],
        [1, '66'],
      ],
    )
    assert.deepEqual(
      (await cli.value('message', 'probe', topic, '--count', '2')).map(({ status }) => status),
      ['SEND_OK', 'SEND_OK'],
    )
    assert.match(await cli.fail('message', 'get', topic, 'F'.repeat(32)), /no message/)
    assert.match(await cli.fail('message', 'send', topic, 'x', '--queue', '99'), /no queue 99/)
    const { messageId } = await traced.producer().send({ topic, body: 'traced', keys: 'traced' })
    await until(async () => (await cli.value('trace', 'show', messageId)).length === 1)
    const [{ what, result }] = await cli.value('trace', 'show', messageId)
    assert.deepEqual([what, result], ['sent (normal)', 'ok'])
  },

  async offsets() {
    const topic = await newTopic('cli-offsets')
    const group = 'cli-offsets'
    await cli.value('group', 'create', group)
    await send(topic, ['a', 'b', 'c', 'd'])
    await consume(group, topic, 4)
    const committed = async (whose = group) =>
      (await cli.value('offset', 'show', whose, topic)).map((row) => row.committed)
    await until(async () => (await committed()).join() === '2,2')
    const preview = await cli.value('offset', 'reset', group, topic, '--to', 'earliest', '--preview')
    assert.deepEqual(
      preview.map(({ before, now, messages }) => [before, now, messages]),
      [
        [2, 0, 2],
        [2, 0, 2],
      ],
    )
    assert.deepEqual(await committed(), [2, 2], 'a preview moves nothing')
    const moved = await cli.value('offset', 'reset', group, topic, '--to', 'earliest')
    assert.deepEqual(
      moved.map(({ now }) => now),
      [0, 0],
    )
    assert.equal(sum(await cli.value('group', 'progress', group, '--topic', topic), 'lag'), 4)
    await cli.value(
      'offset',
      'reset',
      group,
      topic,
      ...['--broker', brokerName, '--queue', '1', '--offset', '1'],
    )
    await cli.value('group', 'create', 'cli-offsets-2')
    await cli.value('offset', 'clone', group, 'cli-offsets-2', topic)
    assert.deepEqual(await committed('cli-offsets-2'), await committed())
    await cli.value('offset', 'skip', group, topic, '--yes')
    assert.equal(sum(await cli.value('group', 'progress', group, '--topic', topic), 'lag'), 0)
    if (isTernmq) {
      const changes = await cli.value('offset', 'changes', '--group', group)
      assert.equal(changes.length, 3)
      await cli.value('offset', 'undo', String(changes[0].id))
      assert.equal(sum(await cli.value('group', 'progress', group, '--topic', topic), 'lag'), 3)
      return
    }
    for (const words of [['changes'], ['undo', '1']]) {
      const error = await cli.fail('offset', ...words)
      assert.match(error, /does not support TERN_\w+\n {2}Only TernMQ brokers store .*ternmq offset reset/)
    }
  },

  async 'dead-letters'() {
    const topic = await newTopic('cli-letters')
    const group = 'cli-letters'
    await cli.value('group', 'create', group)
    assert.deepEqual(await cli.value('dlq', 'list', group), [], 'no dead letters yet')
    assert.match(await cli.fail('dlq', 'list', 'cli-nobody'), /group cli-nobody does not exist/)
    for (const key of ['k1', 'k2', 'k3']) await producer.send({ topic, body: `of ${key}`, keys: key })
    let isSick = true
    const seen = []
    const consumer = client.consumer({ group, topic, from: 'earliest' })
    void consumer.run(({ text }) => {
      if (isSick) throw new Reject('sick')
      seen.push(text)
    })
    await until(async () => (await cli.value('dlq', 'list', group)).length === 3)
    isSick = false
    const letters = await cli.value('dlq', 'list', group, '--key', 'k2')
    assert.deepEqual(
      letters.map(({ origin, body }) => [origin, body]),
      [[topic, 'of k2']],
    )
    assert.equal((await cli.run('check', 'dlq', group)).exitCode, 1)
    assert.equal((await cli.value('dlq', 'redrive', group, '--dry-run')).matched, 3)
    assert.deepEqual(await cli.value('dlq', 'redrive', group, '--key', 'k2'), {
      matched: 1,
      redriven: 1,
      skipped: 0,
      failed: 0,
    })
    await until(() => seen.length === 1)
    // found by the copied key, once it is in the broker's index
    await until(async () => (await cli.value('dlq', 'redrive', group, '--key', 'k2')).skipped === 1)
    await cli.value('dlq', 'redrive', group, '--target', 'origin', '--rate', '100')
    await until(() => new Set(seen).size === 3)
    await consumer.close()
  },

  async rescue() {
    const topic = await newTopic('cli-backlog', 1)
    const group = 'cli-backlog'
    await cli.value('group', 'create', group)
    await send(topic, ['0'])
    await consume(group, topic, 1)
    await send(
      topic,
      Array.from({ length: 40 }, (_, i) => String(i + 1)),
    )
    const [dry] = await cli.value('group', 'rescue', group, topic, '--dry-run')
    assert.equal(dry.messages, 40)
    const [row] = await cli.value('group', 'rescue', group, topic, '--queues', '8')
    assert.deepEqual([row.moved, row.skipped, row.to], [40, 0, 41])
    await until(async () => sum(await cli.value('topic', 'status', `${topic}-rescue`), 'messages') === 40)
    assert.equal((await cli.value('offset', 'show', group, topic))[0].committed, 41)
    assert.equal((await cli.value('group', 'rescue', group, topic))[0].moved, 0, 'a second run moves nothing')
  },

  async watching() {
    const topic = await newTopic('cli-watching')
    const group = 'cli-watching'
    await cli.value('group', 'create', group)
    await send(topic, ['one', 'two', 'three'])
    const shown = await cli.values('tail', topic, '--from', '0', '--grep', 'o', '--max', '2')
    assert.deepEqual(
      shown
        .slice(0, 2)
        .map(({ body }) => body)
        .sort(),
      ['one', 'two'],
    )
    const [rows] = await cli.values('top', '--times', '1', '--interval-seconds', '1')
    assert(
      rows.some((row) => row.topic === topic),
      JSON.stringify(rows),
    )
    assert(!rows.some((row) => row.topic === brokerName), 'system topics are omitted')
    assert.equal((await cli.value('check', 'lag', group)).state, 'OK')
    await consume(group, topic, 3)
    await cli.value('offset', 'reset', group, topic, '--to', 'earliest')
    const lag = await cli.run('check', 'lag', group, '--warn', '3', '--critical', '9')
    assert.deepEqual(
      [lag.exitCode, lag.values[0].state, lag.values[0].lag],
      [2, 'CRITICAL', 3],
      'lag without a connected consumer',
    )
    assert.equal((await cli.run('check', 'lag', 'cli-nobody')).exitCode, 3)
    assert((await cli.run('check', 'brokers', '--warn', '0', '--critical', '100')).exitCode === 1)
    const [lagging] = (await cli.values('cluster', 'watch', '--times', '1')).filter(
      (row) => row.group === group,
    )
    assert.deepEqual([lagging.lag, lagging.clients], [3, 0])
    const [findings] = (await cli.run('doctor')).values
    const out = JSON.stringify(findings)
    const failed = findings.flatMap(({ isOk, what }) => (isOk ? [] : [what]))
    assert(failed.includes(`backlog of group ${group}`), out)
    // other checks leave backlogs too
    assert(
      failed.every((what) => what.startsWith('backlog of group')),
      out,
    )
    assert.match(out, /was sent and received/)
    const numbered = client.sequencedProducer()
    for (let i = 0; i < 4; i++) await numbered.send({ topic, body: 'numbered' })
    await until(async () => sum(await cli.value('audit', topic, '--group', group), 'stored') === 4)
  },

  async bench() {
    await newTopic('cli-bench', 4)
    const rows = await cli.value(
      'bench',
      'cli-bench',
      '--rate',
      '200',
      '--seconds',
      '1',
      '--warm-seconds',
      '1',
    )
    assert.deepEqual(
      rows.map(({ what }) => what),
      ['send', 'send to consumer'],
    )
    assert.equal(rows[0].messages, 200)
    assert(rows[1].messages >= 200, 'all messages received, some perhaps twice')
    const left = (await cli.value('group', 'list')).filter(({ group }) => group.startsWith('ternmq-bench'))
    assert.deepEqual(left, [])
  },

  // the suite `import` has a second cluster
  async import() {
    assert.match(await cli.fail('import', cli.namesrv), /Source and target are the same/)
  },

  async files() {
    await newTopic('cli-files', 3)
    await cli.value('group', 'create', 'cli-files', '--retry-max', '5')
    await cli.value('export', '--file', 'cluster.yaml')
    const exported = cli.files.get('cluster.yaml')
    assert.match(exported, /cli-files:\n {4}readQueues: 3/)
    assert.deepEqual(await cli.value('diff', 'cluster.yaml'), [])
    const own = `topics:\n  cli-files: { readQueues: 5, writeQueues: 5 }\ngroups:\n  cli-files-2: { retryMax: 2 }\n`
    cli.files.set('own.yaml', own)
    const wanted = await cli.value('diff', 'own.yaml')
    assert.deepEqual(
      wanted.map(({ change, name }) => `${change} ${name}`),
      ['change cli-files', 'create cli-files-2'],
    )
    assert.equal((await cli.value('apply', 'own.yaml', '--dry-run')).length, 2)
    assert.equal((await cli.value('apply', 'own.yaml')).length, 2)
    assert.deepEqual(await cli.value('apply', 'own.yaml'), [], 'a second run changes nothing')
    assert.equal((await cli.value('group', 'config', 'cli-files-2'))[0].retryMaxTimes, 2)
    const policy = 'retryPolicy: { type: EXPONENTIAL, initial: 1000, max: 9000, multiplier: 3 }'
    const topics = 'unreadable: [cli-files], modes: { cli-files: { mode: POP, shareQueues: 2 } }'
    const others = 'notify: false, timeoutMinutes: 7, attributes: { priority.factor: 10 }'
    const typed = 'cli-files: { filterType: MULTI_TAG, attributes: { message.type: NORMAL } }'
    cli.files.set(
      'all.yaml',
      `topics: { ${typed} }\ngroups: { cli-files-2: { ${policy}, ${topics}, ${others} } }`,
    )
    assert.equal((await cli.value('apply', 'all.yaml')).length, 2)
    assert.deepEqual(await cli.value('diff', 'all.yaml'), [], 'the broker has stored every field')
    cli.files.set('wrong.yaml', 'topics:\n  cli-files: { attributes: { message.type: fifo } }')
    assert.match(await cli.fail('apply', 'wrong.yaml'), /wrong\.yaml:2:/)
    cli.files.set('m.csv', 'body;tag;property.city\r\none;A;Bern\r\n"t;wo";B;\r\n')
    assert.equal((await cli.value('message', 'send', 'cli-files', '--file', 'm.csv')).sent, 2)
    await until(async () => (await cli.value('message', 'print', 'cli-files')).length === 2)
    assert.deepEqual(
      (await cli.value('message', 'print', 'cli-files')).map(({ body, tag, propertyMap }) => [
        body,
        tag,
        propertyMap.city,
      ]),
      [
        ['one', 'A', 'Bern'],
        ['t;wo', 'B', undefined],
      ],
    )
    await cli.value('cluster', 'configs', '--dir', '/out')
    assert.equal(
      JSON.parse(cli.files.get('/out/configs.json')).brokerConfigs[brokerName].brokerName,
      brokerName,
    )
    await cli.value('cluster', 'metrics', '--dir', '/out')
    assert('normalInTps' in JSON.parse(cli.files.get('/out/metrics.json')).evaluateReport[brokerName])
  },

  async statics() {
    const queues = await cli.value('topic', 'static', 'cli-static', '--queues', '2', '--brokers', brokerName)
    assert.equal(queues.length, 2)
    assert.deepEqual(await cli.value('topic', 'remap', 'cli-static', '--brokers', brokerName), queues)
  },

  async users() {
    await cli.value('acl', 'create-user', 'shop', '--password', 'shop-secret')
    await cli.value('acl', 'update-user', 'shop', '--status', 'disable')
    const [user] = await cli.value('acl', 'users', '--username', 'shop')
    assert.deepEqual([user.user, user.type, user.status], ['shop', 'Normal', 'disable'])
    await cli.value('acl', 'grant', 'User:shop', 'Topic:cli-users', 'Pub,Sub', '--source-ips', '127.0.0.1')
    await cli.value('acl', 'change', 'User:shop', 'Topic:cli-users', 'Pub', '--decision', 'Deny')
    const [right] = await cli.value('acl', 'list', '--subject', 'User:shop')
    assert.deepEqual([right.resource, right.actions, right.decision], ['Topic:cli-users', 'Pub', 'Deny'])
    const [copied] = await cli.value('acl', 'copy-users', broker, broker, '--users', 'shop')
    assert.deepEqual([copied.username, copied.change], ['shop', 'changed'])
    const [rights] = await cli.value('acl', 'copy-rights', broker, broker, '--subjects', 'User:shop')
    assert.equal(rights.subject, 'User:shop')
    await cli.value('export', '--file', 'acl.yaml')
    assert.match(cli.files.get('acl.yaml'), / {2}shop:\n {4}type: Normal\n {4}status: disable\n/)
    assert.deepEqual(await cli.value('diff', 'acl.yaml'), [])
    const till = `users: { till: { password: till-secret } }\nrights: { 'User:till': { 'Topic:cli-users': { actions: [Sub] } } }`
    cli.files.set('till.yaml', till)
    assert.equal((await cli.value('apply', 'till.yaml')).length, 2)
    assert.deepEqual(await cli.value('apply', 'till.yaml'), [], 'a second run changes nothing')
    assert.equal((await cli.value('acl', 'list', '--subject', 'User:till'))[0].actions, 'Sub')
    cli.files.set('till.yaml', `${till}\ndefaultRights: { 'User:till': { 'Group:*': { actions: [Sub] } } }`)
    assert.equal((await cli.value('apply', 'till.yaml', '--set-passwords')).length, 2)
    assert.deepEqual(await cli.value('diff', 'till.yaml'), [])
    assert.match(
      await cli.fail('acl', 'revoke', 'User:till', '--resource', 'Topic:none', '--yes'),
      /no permissions for/,
    )
    await cli.value('acl', 'delete-user', 'till', '--yes')
    await cli.value('acl', 'revoke', 'User:shop', '--yes')
    await cli.value('acl', 'delete-user', 'shop', '--yes')
    assert.deepEqual(await cli.value('acl', 'users', '--username', 'shop'), [])
    const stranger = new CommandLine(namesrv, { accessKey: 'stranger', secretKey: 'wrong' })
    const refused = await stranger.fail('acl', 'users')
    assert.match(refused, /TERNMQ_ACCESS_KEY/, refused)
  },

  async brokers() {
    const topic = await newTopic('cli-brokers', 1)
    await send(topic, ['a'])
    const [row] = await cli.value('broker', 'list')
    assert.deepEqual([row.broker, row.address, row.active], [brokerName, broker, 'true'])
    assert('inToday' in (await cli.value('broker', 'list', '--more'))[0])
    assert((await cli.value('broker', 'status')).some(({ name }) => name === 'bootTimestamp'))
    await cli.value('broker', 'set', 'fileReservedTime', '71')
    const [setting] = await cli.value('broker', 'config', '--name', 'fileReservedTime')
    assert.equal(setting.value, '71')
    assert(Array.isArray(await cli.value('broker', 'lag')))
    assert((await cli.value('broker', 'stats', '--topic', topic)).length > 0)
    assert.equal((await cli.value('broker', 'replication'))[0].role, 'ASYNC_MASTER')
    assert.match((await cli.value('broker', 'earliest', topic, '--at', 'now'))[0].earliest, /^\d{4}-/)
    for (const verb of ['clean-queues', 'clean-log']) await cli.value('broker', verb)
    // this broker is a master without slaves
    assert.match(await cli.fail('broker', 'promote', broker), /is the master|does not support/)
    assert.match(await cli.fail('broker', 'rebuild', broker, '--yes'), /is the master|does not support/)
    assert.match(
      await cli.fail('broker', 'set-replicas', broker, '2', '--yes'),
      /start another slave|does not support/,
    )
    assert.match(await cli.fail('broker', 'remove-member', 'n1', '--broker', broker, '--yes'), /Raft group/)
    assert.match(await cli.fail('broker', 'recover', broker, '--dry-run'), /Raft group/)
    const [upgrade] = await cli.value('cluster', 'upgrade', '--yes')
    assert.equal(upgrade.state, isTernmq ? 'upgraded' : 'RocketMQ')
    assert.match(await cli.fail('cluster', 'resolve'), /in a catalogue/)
    for (const words of [
      'drain-machine m',
      'drain-group g',
      'remove-group g --yes',
      'activate-machine m',
      'forget-machine m --yes',
      'balance',
      'wait 1',
      'cancel 1',
    ])
      assert.match(await cli.fail('cluster', ...words.split(' ')), /in a catalogue/)
    assert.deepEqual(await cli.value('cluster', 'operations'), [])
    assert.deepEqual(await cli.value('cluster', 'groups'), [])
    assert.deepEqual(await cli.value('cluster', 'machines'), [])
    assert.deepEqual(await cli.value('cluster', 'members'), [])
    if (isTernmq) assert.match((await cli.value('cluster', 'add-group', '--dry-run')).title, /first shard/)
    else assert.match(await cli.fail('cluster', 'add-group', '--dry-run'), /in a catalogue/)
    assert.match(await cli.fail('cluster', 'move-catalogue', 'broker-a'), /in a catalogue/)
    assert.match(await cli.fail('cluster', 'recover-catalogue', '--dry-run'), /in a catalogue/)
    assert.deepEqual(
      (await cli.value('cluster', 'list')).map(({ masters }) => masters),
      [1],
    )
    assert.deepEqual(
      (await cli.value('cluster', 'probe', '--count', '2')).map(({ sent }) => sent),
      [2],
    )
  },

  async nameservers() {
    assert((await cli.value('namesrv', 'config')).some(({ name }) => name === 'listenPort'))
    await cli.value('namesrv', 'set', 'orderMessageEnable', 'false')
    await cli.value('namesrv', 'put', 'cli', 'k', 'v')
    assert.equal((await cli.value('namesrv', 'get', 'cli', 'k')).value, 'v')
    assert.equal((await cli.value('namesrv', 'list', 'cli')).length, 1)
    await cli.value('namesrv', 'delete', 'cli', 'k')
    assert.match(await cli.fail('namesrv', 'delete', 'cli', 'k'), /has no key k/)
    const [wiped] = await cli.value('namesrv', 'wipe-write', brokerName)
    assert(Number(wiped.topics) > 0)
    await cli.value('namesrv', 'add-write', brokerName)
  },

  async 'cold-read'() {
    const limits = async () =>
      (await cli.value('cold-read', 'show')).find(({ name }) => name === 'configTable').value
    await cli.value('cold-read', 'limit', 'cli-cold', '1000000')
    assert.equal(await limits(), '{"cli-cold":1000000}')
    await cli.value('cold-read', 'unlimit', 'cli-cold')
    assert.equal(await limits(), '{}')
    await cli.value('cold-read', 'read-ahead', 'normal')
  },

  async lite() {
    const [topic, group] = ['cli-lite', 'cli-lite']
    await cli.value('topic', 'create', topic, '--attributes', '+message.type=LITE')
    await cli.value('group', 'create', group, '--attributes', `+lite.bind.topic=${topic}`)
    assert.equal((await cli.value('lite', 'broker'))[0].currentLmqNum, 0)
    assert.equal((await cli.value('lite', 'parent', topic)).liteTopicCount, 0)
    assert.equal((await cli.value('lite', 'topic', topic, 'a')).liteTopic, 'a')
    assert.equal((await cli.value('lite', 'client', topic, group, 'somebody')).liteTopicCount, -1)
    assert.equal((await cli.value('lite', 'group', topic, group)).totalLagCount, 0)
    await cli.value('lite', 'dispatch', topic, group)
  },

  /**
   * Commands for features that only RocketMQ has. With TernMQ they explain why they are not
   * supported.
   */
  async elsewhere() {
    const topic = await newTopic('cli-elsewhere')
    const rocketmqOnly = [
      ['rocksdb', 'queues', '--topic', topic],
      ['rocksdb', 'export-tables'],
      ['rocksdb', 'timer-engine', 'file'],
    ]
    for (const words of rocketmqOnly) {
      if (isTernmq) assert.match(await cli.fail(...words), /does not support \w+\n {2}.*TernMQ/)
      else await cli.value(...words)
    }
    const refused = [
      ['controller', 'metadata', broker],
      ['controller', 'replicas', broker],
      ['controller', 'config', broker],
      ['controller', 'set', broker, 'name', 'value'],
      ['controller', 'elect', broker, 'DefaultCluster', brokerName, '1'],
      ['controller', 'forget', broker, brokerName, '--yes'],
      ['controller', 'epochs'],
      ['container', 'add-broker', broker, '/nowhere/broker.conf'],
      ['container', 'remove-broker', broker, 'DefaultCluster:broker-b:0', '--yes'],
    ]
    // RocketMQ knows these requests, and has its own reasons to refuse them
    const reason = isTernmq ? /\n {2}\S/ : /\S/
    for (const words of refused) assert.match(await cli.fail(...words), reason, words.join(' '))
    await cli.run('broker', 'flush-offset', '0')
    await cli.run('rocksdb', 'export-pops')
  },

  async 'ternmq-only'() {
    const commands = [
      ['broker', 'audit'],
      ['broker', 'leaders'],
      ['broker', 'alerts'],
      ['acl', 'test', accessKey, 'Topic:cli-any', 'Pub'],
    ]
    for (const words of commands) {
      if (isTernmq) assert.ok(Array.isArray(await cli.value(...words)))
      else assert.match((await cli.run(...words)).error, /does not support|TernMQ/)
    }
    assert.match(await cli.fail('broker', 'test-alert'), /could not deliver|does not support|TernMQ/)
  },

  async errors() {
    const nobody = new CommandLine('127.0.0.1:1')
    assert.match(await nobody.fail('topic', 'list'), /127\.0\.0\.1:1.*\n {2}Is a NameServer running at/)
    assert.match(
      await cli.fail('broker', 'list', '--cluster', 'other'),
      /Registered brokers: broker-a of DefaultCluster/,
    )
    assert.match(await cli.fail('message', 'print', 'cli-nothing'), /cli-nothing does not exist/)
    assert.match(await cli.fail('topic', 'create', 'bad name!'), /bad name!/)
  },

  async transactions() {
    await until(async () => (await cli.value('transaction', 'parked')).length > 0)
    const [parked] = await cli.value('transaction', 'parked', '--group', 'cli-transactions')
    assert.deepEqual([parked.topic, parked.keys], ['cli-transactions', 'undecided'])
    await cli.value('transaction', 'resume', parked.offsetId)
  },

  async restore() {
    const topic = await newTopic('cli-restore', 1)
    const host = { ip: '127.0.0.1', port: 1 }
    const record = encodeMessage({
      topic,
      queueId: 0,
      queueOffset: 3,
      commitLogOffset: 1,
      sysFlag: 0,
      flag: 0,
      reconsumeTimes: 0,
      bornTimestamp: 1,
      bornHost: host,
      storeTimestamp: 2,
      storeHost: host,
      preparedTransactionOffset: 0,
      body: Buffer.from('lost'),
      propertiesBytes: Buffer.from('UNIQ_KEY\u0001cli-restored\u0002'),
    })
    cli.setAside = [{ message: decodeMessage(record, 0), markRestored: () => undefined }]
    const counts = async () => {
      const [{ restored, skipped, failed }] = await cli.value('store', 'restore', '/store', '--send')
      return [restored, skipped, failed]
    }
    assert.deepEqual(await counts(), [1, 0, 0])
    await until(async () => (await cli.value('message', 'print', topic)).some(({ body }) => body === 'lost'))
    // a message can be found by key shortly after it was sent
    await until(async () => (await cli.run('message', 'get', topic, 'cli-restored')).exitCode === 0)
    assert.deepEqual(await counts(), [0, 1, 0])
  },

  ...messageChecks({ cli, client, producer, newTopic, isTernmq }),
  ...deviceChecks({ cli, isTernmq }),
  ...reportChecks({ cli, client, send, consume, newTopic, isTernmq }),
  ...mqttChecks({ cli, isTernmq }),
  ...queueChecks({ cli, newTopic, isTernmq }),
  ...incidentChecks({ broker, cli, consume, isTernmq, newTopic, send }),

  // the browser tests have the brokers of TernMQ
  ...(!isTernmq && dashboardChecks({ cli, producer, newTopic, namesrv, credentials })),

  async 'every-verb'() {
    if (chosen.length === 0) assert.deepEqual(cli.untested, [])
  },
}

await runChecks(checks, chosen)
await Promise.all([client.close({ drainMs: 1000 }), traced.close({ drainMs: 1000 })])
process.exit(0)
