import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { pathToFileURL } from 'node:url'
import kafkajs, { type Admin } from 'kafkajs'
import { BrokerProcess } from '../harness/broker-process.ts'
import { eventually } from '../harness/eventually.ts'
import { MAIN } from '../harness/server-process.ts'
import { TestCli } from '../harness/test-cli.ts'
import { testFolder } from '../harness/test-end.ts'
import { SETTINGS } from './group.ts'
import { formatOf } from './levels.ts'
import { V0_12 } from './releases.ts'
import { kafkaAt } from './samples/kafka.ts'
import type { Scenario } from './scenario.ts'

const [NAME, type] = ['remote.storage.enable', kafkajs.ConfigResourceTypes.TOPIC]
const TOPICS = ['again', 'copied', 'untouched']

export const localTopicScenarios: readonly Scenario[] = [
  { release: V0_12, name: `uploads a topic with ${NAME}=false until that is set again`, run },
]

async function run(t: TestContext): Promise<void> {
  const bucket = testFolder(t)
  const settings = {
    ...SETTINGS,
    tieredStoreUrl: pathToFileURL(bucket).href,
    tieredStoreUploadIntervalMs: 200,
  }
  const broker = await BrokerProcess.start(t, { main: V0_12.main, protocols: ['kafka'], settings })
  const cli = new TestCli(broker)
  const withAdmin = <Result>(use: (admin: Admin) => Promise<Result>): Promise<Result> => {
    const admin = kafkaAt(broker).admin()
    return use(admin).finally(() => admin.disconnect())
  }
  const described = async (name: string) => {
    const request = { resources: [{ type, name }], includeSynonyms: false }
    const { resources } = await withAdmin((admin) => admin.describeConfigs(request))
    const writable = resources[0]?.configEntries.filter(({ readOnly }) => !readOnly) ?? []
    return writable.map(({ configName, configValue }) => ({ name: configName, value: configValue }))
  }
  const reported = (): Promise<(string | undefined)[]> =>
    Promise.all(
      TOPICS.map(async (topic) => (await described(topic)).find(({ name }) => name === NAME)?.value),
    )
  const writeBack = async (name: string): Promise<void> => {
    const resources = [{ type, name, configEntries: await described(name) }]
    await withAdmin((admin) => admin.alterConfigs({ resources, validateOnly: false }))
  }
  const uploaded = async (round: string): Promise<string[]> => {
    const producer = kafkaAt(broker).producer()
    await producer.connect()
    for (const topic of TOPICS) await producer.send({ topic, messages: [{ value: `${topic}-${round}` }] })
    await producer.disconnect()
    return eventually(() => {
      const files = readdirSync(bucket, { recursive: true, withFileTypes: true }).filter((each) =>
        each.isFile(),
      )
      const content = Buffer.concat(files.map(({ name, parentPath }) => readFileSync(join(parentPath, name))))
      const found = TOPICS.filter((topic) => content.includes(`${topic}-${round}`))
      assert.ok(found.includes('untouched'))
      return found
    })
  }
  const topics = TOPICS.map((topic) => ({ topic, configEntries: [{ name: NAME, value: 'false' }] }))
  await withAdmin((admin) => admin.createTopics({ topics }))

  await broker.restart({ main: MAIN })
  await cli.json('topic', 'create', 'again', '--config', `${NAME}=false`)
  await cli.json('cluster', 'upgrade', '--yes')
  assert.match((await cli.run('doctor')).out, /still\s+uploaded:\s+again,\s+copied,\s+untouched/)
  assert.deepEqual([await reported(), await uploaded('first')], [['true', 'true', 'true'], TOPICS])
  assert.ok(!formatOf(broker).used.includes('local-topics'))

  await cli.json('topic', 'create', 'again', '--config', `${NAME}=false`)
  await cli.json('topic', 'create', 'untouched', '--config', 'flush.ms=5000')
  for (const topic of ['again', 'copied']) await writeBack(topic)
  await broker.restart()
  assert.deepEqual(
    [await reported(), await uploaded('second')],
    [
      ['false', 'true', 'true'],
      ['copied', 'untouched'],
    ],
  )
  assert.match((await cli.run('doctor')).out, /lacks\s+their\s+messages:\s+again/)
}
