// What TernMQ adds to the groups of Kafka clients: they outlive the broker, and its tools show and pause them.
import assert from 'node:assert/strict'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { commandLineOf } from '../runner/cluster.mjs'
import { scenarioSuite } from '../runner/scenarios.mjs'

const CLASSIC = ['--assignment-strategy', 'org.apache.kafka.clients.consumer.CooperativeStickyAssignor']
const CONSUMER = ['--group-protocol', 'consumer']

/** Starts a consumer that commits after each poll, in a group and a topic with the name of the check. */
async function startMember(scenario, flags) {
  const { cluster, dir, name, topics } = scenario
  await topics.create(name, 2)
  // by default the client forgets its metadata while no broker responds, and may then join again by itself
  await writeFile(join(dir, 'client.properties'), 'metadata.recovery.strategy=none\n')
  const { until } = scenario.start('org.apache.kafka.tools.VerifiableConsumer', [
    ...['--bootstrap-server', cluster.plain, '--topic', name, '--group-id', name],
    ...['--command-config', 'client.properties'],
    ...flags,
  ])
  const events = async (kind) => {
    const lines = (await readFile(join(dir, 'VerifiableConsumer.log'), 'utf8')).split('\n').slice(0, -1)
    return lines.filter((line) => line.includes(`"name":"${kind}"`)).map((line) => JSON.parse(line))
  }
  const commands = await commandLineOf(cluster.target)
  /** Waits until it has got so many records, and its group has no lag. */
  const consumes = (count) =>
    until(async () => {
      const consumed = (await events('records_consumed')).reduce((sum, event) => sum + event.count, 0)
      const members = await commands.value('group', 'members', name)
      assert.deepEqual([consumed, members.map(({ lag, queues }) => [queues, lag])], [count, [[2, 0]]])
    })
  return { until, events, commands, consumes }
}

async function brokerKilled(scenario, flags) {
  const { cluster, name, topics } = scenario
  const { consumes, events } = await startMember(scenario, flags)
  await topics.send(name, ['a', 'b', 'c'])
  await consumes(3)
  await cluster.target.killAndStart()
  await topics.send(name, ['d', 'e'])
  await consumes(5)
  assert.equal((await events('partitions_assigned')).length, 1)
  assert.ok((await events('offsets_committed')).every(({ success }) => success))
}

async function pausedForReset(scenario, flags) {
  const { name, topics } = scenario
  const { commands, consumes, until } = await startMember(scenario, flags)
  await topics.send(name, ['a', 'b', 'c'])
  await consumes(3)
  const [member] = await commands.value('group', 'clients', name)
  assert.deepEqual([member.protocol, member.language], ['kafka', 'JAVA'])
  const reset = ['offset', 'reset', name, name, '--to', 'earliest']
  assert.match(await commands.fail(...reset), /while it has Kafka members/)
  await commands.values('group', 'create', name, '--enable', 'false')
  await until(async () => assert.deepEqual(await commands.value('group', 'members', name), []))
  await commands.values(...reset)
  await commands.values('group', 'create', name, '--enable', 'true')
  await consumes(6)
}

/** One consumer hangs in its first records. Another reads without ever committing, and a third starts at the end. */
async function stuckBeforeCommit(scenario, protocol) {
  const { cluster, name, topics } = scenario
  const commands = await commandLineOf(cluster.target)
  await topics.create(name, 2)
  await topics.send(name, ['a', 'b', 'c'])
  const { until } = scenario.start('interop.Uncommitted', [cluster.plain, name, protocol])
  await until(async () => {
    const groups = await commands.value('group', 'summary', '--topic', name, '--stuck-seconds', '3')
    assert.deepEqual(
      groups.map(({ group, lag, state }) => [group, state, lag]),
      [
        [`${name}-hangs`, 'stuck', 3],
        [`${name}-late`, 'ok', 0],
        [`${name}-reads`, 'ok', 0],
      ],
    )
  })
  const problems = await commands.value('cluster', 'problems', '--stuck-seconds', '3')
  const own = problems.filter(({ group }) => group?.startsWith(name))
  assert.match(own.map(({ client, kind }) => `${kind} ${client}`).join(), /^stuck app-hangs-[\w-]+$/)
}

const checks = {
  'broker-killed': (scenario) => brokerKilled(scenario, CLASSIC),
  'paused-for-reset': (scenario) => pausedForReset(scenario, CLASSIC),
  'consumer-broker-killed': (scenario) => brokerKilled(scenario, CONSUMER),
  'consumer-paused-for-reset': (scenario) => pausedForReset(scenario, CONSUMER),
  'stuck-before-commit': (scenario) => stuckBeforeCommit(scenario, 'classic'),
  'consumer-stuck-before-commit': (scenario) => stuckBeforeCommit(scenario, 'consumer'),
  'share-stuck-before-commit': (scenario) => stuckBeforeCommit(scenario, 'share'),
}

export const groupsSuite = scenarioSuite({
  name: 'groups',
  checks,
  short: ['broker-killed'],
  isTernmqOnly: true,
})
