// Checks of the commands that summarize a cluster. They are a part of cli.mjs.
import assert from 'node:assert/strict'
import { Reject } from '../../../dist/client/index.js'
import { until } from './checks.mjs'

const pick = (row, ...names) => names.map((name) => row[name] ?? undefined)
const [topic, away, here] = ['cli-reports', 'cli-reports-away', 'cli-reports-here']
const summaryOf = async (cli, group) =>
  (await cli.value('group', 'summary')).find((row) => row.group === group)
const problemsOf = async (cli, group) =>
  (await cli.value('cluster', 'problems')).filter((row) => row.group === group)

/** A group without members has three unread messages. */
async function backlog({ cli, consume, send }) {
  await send(topic, ['a', 'b', 'c', 'd'])
  await consume(away, topic, 4)
  await send(topic, ['e', 'f', 'g'])
  await until(async () => (await summaryOf(cli, away)).lag === 3)
  const [named] = await cli.value('group', 'summary', '--group', away)
  for (const row of [await summaryOf(cli, away), named]) {
    assert.deepEqual(pick(row, 'state', 'members', 'lag', 'deadLetters'), ['noMembers', 0, 3, 0])
    assert.ok(row.lagSeconds >= 0 && row.lagSeconds < 600, `lagSeconds: ${row.lagSeconds}`)
  }
  const queues = (await cli.value('group', 'queues', away)).filter((row) => row.topic === topic)
  assert.deepEqual(
    queues.map((row) => pick(row, 'committed', 'maxOffset', 'lag')),
    [
      [2, 4, 2],
      [2, 3, 1],
    ],
  )
  for (const words of [[], ['--topic', topic]]) {
    const row = (await cli.value('topic', 'summary', ...words)).find((each) => each.topic === topic)
    assert.deepEqual(pick(row, 'queues', 'perm', 'messages', 'groupList'), [
      2,
      'RW',
      7,
      [{ group: away, lag: 3 }],
    ])
    assert.ok(row.lastStoredMs > 0)
  }
  assert.deepEqual(pick((await problemsOf(cli, away))[0], 'kind', 'topic', 'count'), ['noMembers', topic, 3])
}

async function reset({ cli }) {
  const words = ['offset', 'reset', away, topic, '--to', 'earliest']
  assert.equal((await cli.value(...words, '--preview')).length, 2)
  assert.equal((await summaryOf(cli, away)).lag, 3)
  await cli.value(...words)
  assert.equal((await summaryOf(cli, away)).lag, 7)
}

/** One member consumes everything, and rejects one message. */
async function members({ cli, client }) {
  const consumer = client.consumer({ group: here, topic, from: 'earliest' })
  void consumer.run(({ body }) => {
    if (body.toString() === 'a') throw new Reject('no')
  })
  await until(async () => {
    await consumer.commit()
    const row = await summaryOf(cli, here)
    return row?.lag === 0 && row.deadLetters === 1
  })
  assert.deepEqual(pick(await summaryOf(cli, here), 'state', 'members', 'hasContradiction'), ['ok', 1, false])
  const [member] = await cli.value('group', 'members', here)
  assert.deepEqual(pick(member, 'queues', 'lag', 'isSlow', 'subscriptionList'), [
    2,
    0,
    false,
    [{ topic, filter: '*' }],
  ])
  const queues = (await cli.value('group', 'queues', here)).filter((row) => row.topic === topic)
  assert.deepEqual(
    queues.map((row) => row.member),
    [member.client, member.client],
  )
  const clients = (await cli.value('client', 'list')).map((row) => `${row.client} ${row.kind} ${row.group}`)
  for (const rest of [`consumer ${here}`, 'producer cli-producers'])
    assert.ok(clients.includes(`${member.client} ${rest}`), `${rest} is not in ${clients}`)
  assert.deepEqual(pick((await problemsOf(cli, here))[0], 'kind', 'count'), ['deadLetters', 1])
  await consumer.close()
}

/** The tools for all protocols see the backlog of one group, and the dead letter of the other. */
async function overview({ cli, isTernmq }) {
  const rows = await cli.value('cluster', 'overview', '--max', '100')
  assert.equal(rows.find(({ name }) => name === away)?.backlog, 7)
  assert.ok((await cli.value('status')).backlog >= 7)
  assert.equal((await cli.value('dlq', 'summary')).find(({ group }) => group === here)?.deadLetters, 1)
  const found = await cli.value('cluster', 'search', topic)
  // RocketMQ can neither search its topics nor purge one
  if (!isTernmq) return assert.ok(await cli.fail('dlq', 'delete', here, '--yes'))
  assert.ok(found.some(({ kind, name }) => kind === 'topic' && name === topic))
  assert.equal((await cli.value('dlq', 'delete', here, '--yes')).messages, 1)
  assert.deepEqual(await cli.value('dlq', 'list', here), [])
}

const checks = {
  async reports({ cli, client, consume, isTernmq, newTopic, send }) {
    await newTopic(topic)
    await backlog({ cli, consume, send })
    await reset({ cli })
    await members({ cli, client })
    await overview({ cli, isTernmq })
    const [broker] = await cli.value('broker', 'summary')
    assert.deepEqual(pick(broker, 'product', 'role', 'isUp'), [
      isTernmq ? 'TernMQ' : 'RocketMQ',
      'ASYNC_MASTER',
      true,
    ])
    assert.match(broker.version, /^\d+\.\d+\.\d+/)
    assert.ok(
      broker.inTotal >= 7 && broker.outTotal >= 11 && broker.diskFreeBytes > 0,
      JSON.stringify(broker),
    )
    for (const words of [['summary', '--group'], ['queues'], ['members']])
      assert.match(await cli.fail('group', ...words, 'cli-typo'), /does not exist/)
    assert.equal(await summaryOf(cli, 'cli-typo'), undefined)
  },
}

/** The check with the clients of cli.mjs. */
export function reportChecks(context) {
  return { reports: () => checks.reports(context) }
}
