// Draws policies, and compares a model, `acl test` and real calls. POLICY_SEEDS=100 draws more.

import assert from 'node:assert/strict'
import { it, type TestContext } from 'node:test'
import { StreamableHTTPClientTransport } from '@modelcontextprotocol/client'
import { ErrorCode } from '#ternmq/modules/kafka/gateway/codec/error-code.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import type { Credentials } from '#ternmq/protocol/frame/signature.ts'
import { basic, GUARDED, ROOT } from '../e2e/guarded.ts'
import { Agent, type Fields } from '../e2e/mcp-agent.ts'
import { logIn } from '../harness/kafka-login.ts'
import { ServerProcess } from '../harness/server-process.ts'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem, untilTopic } from '../harness/test-system.ts'
import { type Changes, kafkaChanges, remotingChanges } from './drawn-changes.ts'
import { Refused } from './drivers/driver.ts'
import { drivers } from './drivers/drivers.ts'
import { lineModule } from './line-protocol.ts'
import { ACTIONS, drawPolicies, GROUPS, modelDecision, TOPICS } from './policy-model.ts'
import { PORTS } from './sites.ts'

const SEEDS = Number(process.env.POLICY_SEEDS ?? 10)

const CLUSTER = 'Cluster:DefaultCluster'

const LISTS = [
  ['topic', 'Topic', TOPICS],
  ['group', 'Group', GROUPS],
] as const

/** Whether the model allows one of the actions. */
type May = (resource: string, ...anyOf: readonly string[]) => boolean

/** Calls a verb. Undefined if a permission is missing. */
type Tool = (words: string, values?: Fields) => Promise<readonly Fields[] | undefined>

interface Round {
  readonly user: Pick<Credentials, 'accessKey' | 'secretKey'>
  readonly may: May
  deniesUpdate(resource: string): boolean
  /** Compares the outcome of a call with the expected one. */
  check(call: string, about: string, hasPassed: boolean, expected: boolean): void
}

it('acl test agrees with the calls of each gateway, the API and MCP [sweep]', async (t) => {
  const system = await TestSystem.start(t, {
    settings: { ...GUARDED, ...PORTS },
    moreModules: [lineModule],
  })
  const serve = (...words: string[]): Promise<string> =>
    new ServerProcess(t, [...words, '-n', system.namesrv, '--port', '0']).printed(
      /(?<=http:\/\/)127\.0\.0\.1:\d+(?=\D)/,
    )
  const [api, mcp] = await Promise.all([serve('dashboard'), serve('mcp', '--allow-changes')])
  const cli = new TestCli(system)
  cli.credentials = ROOT
  const root = await system.client(ROOT)
  for (const group of GROUPS) await cli.json('group', 'create', group)
  for (const topic of TOPICS) {
    await cli.json('topic', 'create', topic, '--queues', '1')
    await untilTopic(root, topic)
  }
  const producer = root.producer()
  const outcomes = new Map<string, Set<boolean>>()
  for (let seed = 1; seed <= SEEDS; seed++) {
    const user = { accessKey: `user-${seed}`, secretKey: 'secret' }
    const policies = drawPolicies(seed)
    await cli.json('acl', 'create-user', user.accessKey, '--password', user.secretKey)
    const body = Buffer.from(JSON.stringify({ subject: `User:${user.accessKey}`, policies }))
    for (const address of [system.namesrv, system.addressOf('rocketmq')])
      await root.admin.ask(address, { code: RequestCode.AUTH_CREATE_ACL, body })
    const wrong: string[] = []
    const check: Round['check'] = (call, about, hasPassed, expected) => {
      outcomes.set(call, (outcomes.get(call) ?? new Set<boolean>()).add(hasPassed))
      if (hasPassed !== expected) wrong.push(`${call} ${about} ${hasPassed ? 'passed' : 'was refused'}`)
    }
    const may: May = (resource, ...anyOf) =>
      anyOf.some((action) => modelDecision(policies, resource, action) === 'Allow')
    const deniesUpdate = (resource: string) => modelDecision(policies, resource, 'Update') === 'Deny'
    const round = { user, may, deniesUpdate, check }
    await checkVerdicts(apiOf(api, ROOT), round)
    await checkGateways(system, round, (topic) => producer.send({ topic, body: 'm', keys: 'k' }))
    const tools = Object.entries({ API: apiOf(api, user), MCP: await mcpOf(t, mcp, user) })
    for (const [name, tool] of tools) await checkTool(name, tool, round)
    await checkCommands(system, round)
    await checkChanges(t, system, tools, round)
    for (const topic of TOPICS) await untilTopic(root, topic)
    assert.deepEqual(wrong, [], `seed ${seed}: ${wrong.join(', ')} with ${JSON.stringify(policies)}`)
  }
  for (const [call, seen] of outcomes) assert.equal(seen.size, 2, `${call} must both pass and be refused`)
})

async function checkVerdicts(asRoot: Tool, { check, may, user }: Round): Promise<void> {
  for (const resource of [...TOPICS.map((name) => `Topic:${name}`), ...GROUPS.map((name) => `Group:${name}`)])
    for (const action of ACTIONS) {
      const rows = (await asRoot('acl test', { user: user.accessKey, resource, action })) ?? []
      assert.equal(rows.length, 2, 'of the broker and of the NameServer')
      for (const { isAllowed } of rows)
        check('acl test', `${action} ${resource}`, isAllowed === true, may(resource, action))
    }
}

/** @param supply adds a message, so that no receive waits */
async function checkGateways(
  system: TestSystem,
  { check, may, user }: Round,
  supply: (topic: string) => Promise<unknown>,
): Promise<void> {
  for (const { codes, connect, protocol } of drivers.filter(({ usesQueues }) => !usesQueues)) {
    const refusals = [
      codes.noPermission,
      ...(protocol === 'kafka' ? [ErrorCode.GROUP_AUTHORIZATION_FAILED] : []),
    ]
    const passes = async (
      call: (client: Awaited<ReturnType<typeof connect>>) => Promise<unknown>,
    ): Promise<boolean> => {
      const client = await connect(system.addressOf(protocol), user)
      try {
        await call(client)
        return true
      } catch (error) {
        if (error instanceof Refused && refusals.includes(error.code)) return false
        throw error
      } finally {
        await client.close()
      }
    }
    for (const topic of TOPICS) {
      check(
        `${protocol} send`,
        topic,
        await passes((client) => client.send(topic, 'm')),
        may(`Topic:${topic}`, 'Pub'),
      )
      await supply(topic)
      for (const group of GROUPS) {
        const hasPassed = await passes(async (client) => (await client.receive(group, topic)).ack())
        check(
          `${protocol} consume`,
          `${topic} ${group}`,
          hasPassed,
          may(`Topic:${topic}`, 'Sub') && mayConsumeAs(may, protocol, `Group:${group}`),
        )
      }
    }
  }
}

/** Kafka's driver joins no group. It only reads and commits offsets, which operators may do too. */
function mayConsumeAs(may: May, protocol: string, group: string): boolean {
  return may(group, 'Sub') || (protocol === 'kafka' && may(group, 'Get', 'List') && may(group, 'Update'))
}

async function checkTool(name: string, call: Tool, { check, may }: Round): Promise<void> {
  const calls: readonly (readonly [words: string, values: Fields, anyOf: readonly string[]])[] = [
    ['message send', { body: 'm' }, ['Pub']],
    ['message find', { key: 'k' }, ['Get', 'Sub']],
    ['topic status', {}, ['Get']],
  ]
  for (const topic of TOPICS)
    for (const [words, values, anyOf] of calls)
      check(
        `${name} ${words}`,
        topic,
        (await call(words, { topic, ...values })) !== undefined,
        may(`Topic:${topic}`, ...anyOf),
      )
  for (const [kind, type, names] of LISTS) {
    const rows = (await call(`${kind} summary`)) ?? assert.fail(`${name} refuses ${kind} summary`)
    for (const each of names)
      check(
        `${name} ${kind} summary`,
        each,
        rows.some((row) => row[kind] === each),
        may(CLUSTER, 'Get') || may(`${type}:${each}`, 'Get', 'Sub'),
      )
  }
}

/** Updates, deletes and creates each topic and group in each way. The super user completes what is refused. */
async function checkChanges(
  t: TestContext,
  system: TestSystem,
  tools: readonly [string, Tool][],
  round: Round,
): Promise<void> {
  const { check, deniesUpdate, may, user } = round
  const [root, own, address] = [
    await system.client(ROOT),
    await system.client(user),
    system.addressOf('rocketmq'),
  ]
  const kafka = kafkaChanges(await logIn(t, system.addressOf('kafka'), user))
  for (const [kind, type, names] of LISTS) {
    const asRoot = remotingChanges(root, address, kind)
    const ways = new Map(tools.map(([name, tool]) => [name, toolChanges(tool, kind)]))
    ways.set('rocketmq', remotingChanges(own, address, kind))
    if (kind === 'topic') ways.set('kafka', kafka)
    const checkWay = async (way: string, changes: Changes, name: string): Promise<void> => {
      const resource = `${type}:${name}`
      // tools read a topic before they change it
      const isRead =
        kind === 'group' ||
        way === 'rocketmq' ||
        way === 'kafka' ||
        may(resource, 'Get') ||
        may(CLUSTER, 'Get', 'List')
      const allowed = {
        update:
          way === 'kafka' ? may(resource, 'Update') : may(resource, 'Create') && !deniesUpdate(resource),
        delete: may(resource, 'Delete'),
        create: may(resource, 'Create'),
      }
      for (const step of ['update', 'delete', 'create'] as const) {
        const hasPassed = await changes[step](name)
        check(`${way} ${kind} ${step}`, name, hasPassed, isRead && allowed[step])
        if (!hasPassed) assert.ok(await asRoot[step](name))
      }
    }
    for (const [way, changes] of ways) for (const name of names) await checkWay(way, changes, name)
  }
}

function toolChanges(call: Tool, kind: 'topic' | 'group'): Changes {
  const put = async (name: string): Promise<boolean> =>
    (await call(`${kind} create`, { [kind]: name, ...(kind === 'topic' && { queues: 1 }) })) !== undefined
  return {
    create: put,
    update: put,
    delete: async (name) => (await call(`${kind} delete`, { [kind]: name })) !== undefined,
  }
}

async function checkCommands(system: TestSystem, { check, may, user }: Round): Promise<void> {
  const cli = new TestCli(system)
  cli.credentials = user
  for (const [kind, type, names] of LISTS) {
    const rows = await cli.json<Fields[]>(kind, 'list', ...(kind === 'topic' ? ['--groups'] : []))
    for (const each of names)
      check(
        `${kind} list`,
        each,
        rows.some((row) => row[kind] === each),
        may(CLUSTER, 'Get', 'List') || may(`${type}:${each}`, ...ACTIONS),
      )
  }
  // a part of the tables would look like all of them
  if (!may(CLUSTER, 'Get', 'List')) assert.match((await cli.run('export')).error, /no permission/)
}

function apiOf(address: string, { accessKey, secretKey }: Credentials): Tool {
  return async (words, values = {}) => {
    const response = await fetch(`http://${address}/api/v1/${words.replace(' ', '/')}`, {
      method: 'POST',
      headers: { 'content-type': 'application/json', ...basic(accessKey, secretKey) },
      body: JSON.stringify({
        ...values,
        confirm: words.endsWith('delete') ? (values.topic ?? values.group) : undefined,
      }),
    })
    const result = (await response.json()) as { kind?: string; rows?: Fields[] }
    if (result.kind === 'noPermission') return undefined
    assert.equal(response.status, 200, JSON.stringify(result))
    return result.rows ?? []
  }
}

async function mcpOf(t: TestContext, address: string, { accessKey, secretKey }: Credentials): Promise<Tool> {
  const requestInit = { headers: basic(accessKey, secretKey) }
  const agent = await new Agent().connect(
    t,
    new StreamableHTTPClientTransport(new URL(`http://${address}/mcp`), { requestInit }),
  )
  return async (words, values = {}) => {
    const name = words.replace(' ', '_')
    try {
      return (
        (await (/send|create|delete/.test(name) ? agent.change(name, values) : agent.call(name, values)))
          .rows ?? []
      )
    } catch (error) {
      if (/has no permission/.test(String(error))) return undefined
      throw error
    }
  }
}
