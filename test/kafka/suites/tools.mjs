// Kafka's console tools, each in its own JVM, as Kafka's scripts start them.
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { eventually } from '../../connectors/runner/eventually.mjs'
import { scenarioSuite } from '../runner/scenarios.mjs'

const TOOLS = 'org.apache.kafka.tools'

/** @returns a function that runs a tool with words separated by blanks, and returns its lines with single blanks */
function tool(scenario, main) {
  return async (words, input) => {
    const lines = await scenario.run(
      main,
      ['--bootstrap-server', scenario.cluster.plain, ...words.split(' ')],
      input,
    )
    return lines.map((line) => line.trim().replace(/\s+/g, ' '))
  }
}

function assertLine(lines, pattern) {
  assert.ok(
    lines.some((line) => pattern.test(line)),
    `no line matches ${pattern}: ${lines.join('\n')}`,
  )
}

const checks = {
  async 'console-clients'(scenario) {
    const created = await tool(scenario, `${TOOLS}.TopicCommand`)('--create --topic console --partitions 1')
    assert.deepEqual(created, ['Created topic console.'])
    const produce = tool(scenario, `${TOOLS}.ConsoleProducer`)
    await produce('--topic console --reader-property parse.key=true --reader-property parse.headers=true', [
      'h:1\tk1\tone',
      'h:2,i:3\tk2\ttwo ü',
    ])
    const shown = ['key', 'headers', 'offset']
      .map((part) => `--formatter-property print.${part}=true`)
      .join(' ')
    const lines = await tool(
      scenario,
      `${TOOLS}.consumer.ConsoleConsumer`,
    )(`--topic console --from-beginning --max-messages 2 ${shown}`)
    assert.deepEqual(lines.slice(-2), ['Offset:0 h:1 k1 one', 'Offset:1 h:2,i:3 k2 two ü'])
  },

  async 'kafka-topics'(scenario) {
    const topics = tool(scenario, `${TOOLS}.TopicCommand`)
    const { replicas = 1 } = scenario.cluster.layout
    await topics(
      `--create --topic tools.topic --partitions 2 --replication-factor ${replicas} --config cleanup.policy=compact`,
    )
    await topics('--alter --topic tools.topic --partitions 3')
    const described = await topics('--describe --topic tools.topic')
    assertLine(
      described,
      new RegExp(`PartitionCount: 3 ReplicationFactor: ${replicas} Configs: .*cleanup.policy=compact`),
    )
    assertLine(
      described,
      new RegExp(
        String.raw`^Topic: tools.topic Partition: 2 Leader: (\d+) Replicas: (\1(,\d+){${replicas - 1}}) Isr: \2`,
      ),
    )
    assertLine(await topics('--list'), /^tools\.topic$/)
    await topics('--delete --topic tools.topic')
    assert.ok(!(await topics('--list')).includes('tools.topic'))
  },

  async 'kafka-share-groups'(scenario) {
    const configs = tool(scenario, 'kafka.admin.ConfigCommand')
    const groups = tool(scenario, `${TOOLS}.consumer.group.ShareGroupCommand`)
    const consume = tool(scenario, `${TOOLS}.consumer.ConsoleShareConsumer`)
    const both = '--group tools.share --topic shared'
    await scenario.topics.create('shared')
    await scenario.topics.send('shared', ['a', 'b', 'c'])
    await configs(
      '--entity-type groups --entity-name tools.share --alter --add-config share.auto.offset.reset=earliest',
    )
    assertLine(await configs('--entity-type groups --describe'), /^share.auto.offset.reset=earliest /)
    assert.deepEqual((await consume(`${both} --max-messages 3`)).slice(-3), ['a', 'b', 'c'])
    // Kafka shows the start offset before the last acknowledgement
    assertLine(await groups('--describe --group tools.share'), /^tools.share shared 0 [0-3] 0$/)
    assertLine(await groups(`--reset-offsets ${both} --to-earliest --execute`), /^tools.share shared 0 0$/)
    const measured = await tool(
      scenario,
      `${TOOLS}.ShareConsumerPerformance`,
    )(`${both} --num-records 3 --timeout 60000`)
    assertLine(measured, /, 3, \d+$/)
    assertLine(await groups('--list --state'), /^tools.share Empty$/)
    assertLine(await groups(`--delete-offsets ${both}`), /^shared Successful$/)
    assertLine(await groups('--delete --group tools.share'), /was successful/)
  },

  async 'kafka-consumer-groups'(scenario) {
    const { topics } = scenario
    const groups = tool(scenario, `${TOOLS}.consumer.group.ConsumerGroupCommand`)
    await topics.create('lag')
    await topics.send('lag', ['a', 'b', 'c'])
    const records = await topics.follow('lag', 'tools.group')
    await eventually(() => assert.equal(records.length, 3))
    await eventually(async () =>
      assertLine(
        await groups('--describe --group tools.group'),
        /^tools.group lag 0 3 3 0 \S+ \/127.0.0.1 kafkajs$/,
      ),
    )
    assertLine(await groups('--list --state stable'), /^tools.group Stable$/)
    await topics.close()
    assertLine(
      await groups('--reset-offsets --group tools.group --topic lag --shift-by -2 --execute'),
      /^tools.group lag 0 1$/,
    )
    assertLine(await groups('--describe --group tools.group'), /^tools.group lag 0 1 3 2 - - -$/)
    assertLine(await groups('--delete --group tools.group'), /was successful/)
  },

  async 'consumer-protocol'(scenario) {
    const groups = tool(scenario, `${TOOLS}.consumer.group.ConsumerGroupCommand`)
    await scenario.topics.create('modern')
    await scenario.topics.send('modern', ['a', 'b', 'c'])
    const { stop, until } = scenario.start(`${TOOLS}.consumer.ConsoleConsumer`, [
      ...['--bootstrap-server', scenario.cluster.plain, '--topic', 'modern', '--group', 'modern'],
      ...['--command-property', 'group.protocol=consumer'],
    ])
    await until(async () =>
      assertLine(
        await groups('--describe --group modern --members --verbose'),
        / 1 \d modern:0 \d modern:0$/,
      ),
    )
    assertLine(await tool(scenario, `${TOOLS}.GroupsCommand`)('--list'), /^modern Consumer consumer$/)
    await stop('SIGTERM')
    assertLine(
      await groups('--reset-offsets --group modern --topic modern --shift-by -2 --execute'),
      /^modern modern 0 1$/,
    )
    assertLine(await groups('--delete --group modern'), /was successful/)
  },

  async 'kafka-configs'(scenario) {
    const configs = tool(scenario, 'kafka.admin.ConfigCommand')
    await scenario.topics.create('configured')
    const topic = '--entity-type topics --entity-name configured'
    await configs(`${topic} --alter --add-config retention.ms=3600000,cleanup.policy=[compact,delete]`)
    await configs(`${topic} --alter --delete-config retention.ms`)
    const lines = await configs(`${topic} --describe`)
    assert.deepEqual(
      lines.slice(1).map((line) => line.split(' ')[0]),
      ['cleanup.policy=compact,delete'],
    )
    assertLine(await configs('--entity-type brokers --describe --all'), /^num.partitions=\d+ /)
  },

  async 'kafka-delete-records'(scenario) {
    const offsets = tool(scenario, `${TOOLS}.GetOffsetShell`)
    await scenario.topics.create('trimmed')
    await scenario.topics.send('trimmed', ['a', 'b', 'c'])
    await writeFile(
      join(scenario.dir, 'offsets.json'),
      JSON.stringify({ version: 1, partitions: [{ topic: 'trimmed', partition: 0, offset: 2 }] }),
    )
    assertLine(
      await tool(scenario, `${TOOLS}.DeleteRecordsCommand`)('--offset-json-file offsets.json'),
      /^partition: trimmed-0 low_watermark: 2$/,
    )
    assert.deepEqual(await offsets('--topic trimmed --time earliest'), ['trimmed:0:2'])
  },

  async 'kafka-get-offsets'(scenario) {
    const offsets = tool(scenario, `${TOOLS}.GetOffsetShell`)
    await scenario.topics.create('timed', 2)
    const now = Date.now()
    const messages = [-3000, -1000, -2000].map((ms) => ({
      partition: 0,
      value: 'v',
      timestamp: String(now + ms),
    }))
    await (await scenario.topics.producer()).send({ topic: 'timed', messages })
    assert.deepEqual(await offsets('--topic timed'), ['timed:0:3', 'timed:1:0'])
    // without a bucket, the offset is -1, which the tool leaves out
    assert.deepEqual((await offsets('--topic timed --time earliest-pending-upload')).filter(Boolean), [])
    assert.deepEqual(await offsets(`--topic timed --time ${now - 2500}`), ['timed:0:1'])
  },

  async 'kafka-transactions'(scenario) {
    const transactions = tool(scenario, `${TOOLS}.TransactionsCommand`)
    await scenario.topics.create('pending')
    const producer = await scenario.topics.producer({
      transactionalId: 'tools-id',
      transactionTimeout: 600_000,
    })
    await (await producer.transaction()).send({ topic: 'pending', messages: [{ value: 'v' }] })
    assertLine(await transactions('list'), /^tools-id \d+ \d+ Ongoing$/)
    assertLine(
      await transactions('describe --transactional-id tools-id'),
      / Ongoing 600000 \d+ \d+ pending-0$/,
    )
    assertLine(
      await transactions('describe-producers --topic pending --partition 0'),
      /^\d+ \d+ -?\d+ 0 \d+ 0$/,
    )
    await transactions('forceTerminateTransaction --transactionalId tools-id')
    const lines = await transactions('describe-producers --topic pending --partition 0')
    assertLine(lines, / None$/)
  },

  async 'kafka-cluster'(scenario) {
    assertLine(
      await tool(scenario, `${TOOLS}.BrokerApiVersionsCommand`)('--command-config /dev/null'),
      /^Produce\(0\): 0 to \d+ \[usable/,
    )
    const lines = await scenario.run(`${TOOLS}.ClusterTool`, [
      'cluster-id',
      '--bootstrap-server',
      scenario.cluster.plain,
    ])
    assertLine(lines, /^Cluster ID: \S+$/)
  },
}

export const toolsSuite = scenarioSuite({ name: 'tools', checks, short: ['console-clients'] })
