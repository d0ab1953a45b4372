// `ternmq import` moves two brokers of RocketMQ to one of TernMQ, while the official Java client uses them.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { until } from '#ternmq/test/harness/eventually.ts'
import { javaProgram, signedBy } from './java-program.mjs'
import { LineProgram } from './line-program.mjs'
import { projectDir } from './places.mjs'
import { Child } from './processes.mjs'
import { aclSettings, credentials } from './settings.mjs'
import { Target } from './targets.mjs'

const STORY_MS_MAX = 900_000
const WAIT_MS_MAX = 90_000
const POLLING = { withinMs: WAIT_MS_MAX, everyMs: 100 }

/** Limits of `Move.lateMs`, in seconds. */
const LATE = { min: 12, max: 50 }

/** See `MovingClients`. */
const CUSTOMERS = 7

/** The user of the application. */
const shop = { accessKey: 'shop', secretKey: 'shop-secret' }

/** The super user of the target. */
const root = { accessKey: 'root', secretKey: 'root-secret' }

/** On a busy machine, RocketMQ's fast failure would refuse sends. */
const sourceSettings = { ...aclSettings, recallMessageEnable: true, brokerFastFailureEnable: false }
const targetSettings = {
  ...aclSettings,
  brokerName: 'tern',
  initAuthenticationUser: JSON.stringify({ username: root.accessKey, password: root.secretKey }),
}

/** The checks in their order. Each one continues where the one before has ended. */
const story = {
  'source-in-use': async (move) => {
    await Promise.all([
      move.atSource('topic', 'create', 'orders', '--queues', '2', '--order', 'true'),
      move.atSource('group', 'create', 'billing', '--retry-max', '5'),
      move.atSource('acl', 'create-user', shop.accessKey, '--password', shop.secretKey),
    ])
    await move.atSource('acl', 'grant', 'User:shop', 'Topic:orders,Group:*', 'Pub,Sub')
    await move.java('connect', move.source.namesrv)
    await move.java('send', 'plain', 200)
    await move.java('send', 'retry', 3)
    await move.java('send', 'dead', 2)
    await move.java('consume', 'billing')
    await move.java('produce')
  },
  'dry-run': async (move) => {
    const result = await move.import('--dry-run')
    assert(result.messages >= 205 && result.topics >= 1, JSON.stringify(result))
    assert.deepEqual([result.groups, result.users, result.permissions], [1, 2, 2])
    assert.deepEqual(result.brokers, { 'broker-a': 'tern', 'broker-b': 'tern' })
    assert.equal(await move.stored('orders'), 0)
  },
  killed: async (move) => {
    const running = move.startImport('--follow', '--rate', '40')
    await until(async () => (await move.stored('orders')) > 0, { what: 'imported messages', ...POLLING })
    await running.child.stop('SIGKILL')
    assert((await move.stored('orders')) < (await move.sent()).length)
  },
  'follow-over-restart': async (move) => {
    const { child, rows } = move.startImport('--follow')
    const caughtUp = () => rows.filter(({ state }) => state === 'caughtUp').length
    await until(() => caughtUp() > 0, { what: 'the state caughtUp', ...POLLING })
    await move.target.killAndStart()
    const before = caughtUp()
    await move.java('send', 'level', 2, 1)
    await move.java('send', 'timer', 2, 1000)
    await until(() => caughtUp() > before, { what: 'the state caughtUp after the restart', ...POLLING })
    await until(
      async () => (await move.received('billing')).filter(({ retries }) => retries > 0).length >= 3,
      { what: 'retries', ...POLLING },
    )
    await child.stop('SIGINT')
    assert.equal(await child.ended, 0)
  },
  'last-run': async (move) => {
    await move.java('send', 'late', 2)
    const count = async () => (await move.received('billing')).filter(({ kind }) => kind === 'late').length
    await until(async () => (await count()) === 2, { what: 'messages that fail', ...POLLING })
    await move.java('stop-consuming', 'billing')
    await move.java('stop-producing')
    await move.java('send', 'plain', 50)
    for (const [kind, value] of [
      ['level', 3],
      ['timer', move.lateMs],
      ['recalled', move.lateMs],
    ])
      await move.java('send', kind, 3, value)
    // too close to their time to be taken
    await move.java('send', 'timer', 2, 1500)
    const result = await move.import()
    assert.deepEqual([result.state, result.notTaken], ['complete', []])
    assert(result.delays > 0, JSON.stringify(result))
  },
  'clients-continue': async (move) => {
    await move.java('connect', move.target.namesrv)
    await move.java('send', 'plain', 2 * CUSTOMERS)
    await move.java('consume', 'billing')
    await move.java('consume', 'audit')
    const expected = await move.deliveries()
    await until(async () => (await move.received('billing')).length >= expected.length, {
      what: 'all messages',
      ...POLLING,
    })
    assert.deepEqual(namesOf(await move.received('billing')), expected)
  },
  'due-times': async (move) => {
    const received = await move.received('billing')
    const waited = (await move.sent())
      .filter(({ kind }) => ['level', 'timer', 'late'].includes(kind))
      .slice(4, -2)
    assert.equal(waited.length, 8)
    for (const { key, sentMs } of waited) {
      const { receivedMs } = received.findLast((message) => message.key === key)
      assert(receivedMs >= sentMs + move.lateMs, `${key} has arrived after ${receivedMs - sentMs} ms`)
    }
  },
  'delivered-at-source-too': async (move) => {
    const count = (await move.sent()).length - 2 * CUSTOMERS
    await until(async () => (await move.stored('orders', move.source)) === count, {
      what: 'the delayed messages at the source',
      ...POLLING,
    })
    const { messages, delays, offsets } = await move.import()
    assert.deepEqual({ messages, delays, offsets }, { messages: 0, delays: 0, offsets: 0 })
    assert.deepEqual(namesOf(await move.received('billing')), await move.deliveries())
  },
  'same-messages': async (move) => {
    const sent = new Map((await move.sent()).map((message) => [message.key, message]))
    await until(async () => (await move.received('audit')).length >= sent.size, {
      what: 'all messages',
      ...POLLING,
    })
    const received = await move.received('audit')
    assert.deepEqual(received.map(({ key }) => key).sort(), [...sent.keys()].sort())
    for (const { key, id, bornMs, isWhole } of received) {
      const { id: sentId, sentMs } = sent.get(key)
      assert.deepEqual([id, isWhole], [sentId, true], key)
      assert(bornMs >= sentMs, key)
    }
    assert(received.find(({ key }) => key === 'plain-0').bornMs <= sent.get('plain-1').sentMs)
    const dead = await move.stored('%DLQ%billing')
    assert(dead >= 2 && dead === (await move.stored('%DLQ%billing', move.source)), `${dead} dead letters`)
  },
  'order-by-key': async (move) => {
    const plain = (await move.received('audit')).filter(({ kind }) => kind === 'plain')
    for (let customer = 0; customer < CUSTOMERS; customer++) {
      const own = plain
        .filter(({ number }) => number % CUSTOMERS === customer)
        .sort((a, b) => a.number - b.number)
      assert.deepEqual([...new Set(own.map(({ queueId }) => queueId))], [customer % 4])
      const offsets = own.map(({ queueOffset }) => queueOffset)
      assert.deepEqual(
        offsets,
        offsets.toSorted((a, b) => a - b),
      )
    }
  },
}

const namesOf = (messages) => messages.map(({ key, retries }) => `${key}/${retries}`).sort()

/** Both clusters, and the clients. */
class Move {
  /** Delay of the messages that wait during the last run: level 3 of the source. Longer on a slow machine. */
  lateMs
  #dir
  #clients
  #connections
  #children = []
  #servers = []

  constructor(dir) {
    this.#dir = dir
  }

  async start() {
    const [dir, started] = [this.#dir, Date.now()]
    const keep = async (starting) => this.#servers[this.#servers.push(await starting) - 1]
    const common = { kind: 'rocketmq', signer: credentials }
    this.source = await keep(Target.start({ ...common, dir: join(dir, 'namesrv'), runs: 'namesrv' }))
    const lateSeconds = Math.min(Math.max(Math.round((Date.now() - started) / 500), LATE.min), LATE.max)
    this.lateMs = lateSeconds * 1000
    const settings = { ...sourceSettings, messageDelayLevel: `1s 2s ${lateSeconds}s` }
    const brokers = ['broker-a', 'broker-b'].map((brokerName) =>
      keep(this.source.addBroker({ dir: join(dir, brokerName), brokerName, settings })),
    )
    const program = {
      module: 'client5',
      serialization: 'JSON',
      program: 'moving',
      properties: signedBy(shop),
    }
    this.#clients = new LineProgram({
      ...javaProgram({ ...program, dir, target: this.source }),
      ...{ name: 'clients', logFile: join(dir, 'client.log'), limitMs: STORY_MS_MAX },
    })
    const target = keep(
      Target.start({ kind: 'ternmq', dir: join(dir, 'target'), settings: targetSettings, signer: root }),
    )
    const all = [target, ...brokers, this.#clients.started]
    await Promise.allSettled(all)
    this.target = (await Promise.all(all))[0]
  }

  async stop() {
    const children = this.#children.map((child) => child.stop('SIGKILL'))
    await Promise.all([...children, ...[this.#clients, ...this.#servers].map((each) => each?.kill())])
    await this.#connections?.then((clients) =>
      Promise.all([...clients.values()].map((client) => client.close())),
    )
  }

  /** Executes a command of the Java program, and returns the fields of its values. */
  async java(...words) {
    const [word, ...values] = (await this.#clients.request(words)).trim().split(' ')
    if (word !== '@done') throw new Error(`${words.join(' ')}: ${values.join(' ')}`)
    return values.map((value) => value.split(','))
  }

  async sent() {
    return (await this.java('sent')).map(([key, id, sentMs]) => ({
      ...partsOf(key),
      id,
      sentMs: Number(sentMs),
    }))
  }

  async received(group) {
    const all = (await this.java('received', group)).map(([key, id, ...rest]) => {
      const [retries, queueId, queueOffset, bornMs, receivedMs] = rest.map(Number)
      return {
        ...partsOf(key),
        id,
        retries,
        queueId,
        queueOffset,
        bornMs,
        receivedMs,
        isWhole: rest.at(-1) === 'true',
      }
    })
    // the client makes a retry of a dead letter if a busy broker does not respond in time
    return all.filter(({ kind, retries }) => kind !== 'dead' || retries === 0)
  }

  /** What the group `billing` must get at both clusters together. */
  async deliveries() {
    const sent = await this.sent()
    const again = sent.filter(({ kind }) => kind === 'retry' || kind === 'late')
    return namesOf([
      ...sent.map(({ key }) => ({ key, retries: 0 })),
      ...again.map(({ key }) => ({ key, retries: 1 })),
    ])
  }

  /** Number of messages in a topic. */
  async stored(topic, cluster = this.target) {
    this.#connections ??= this.#connect()
    const { admin } = (await this.#connections).get(cluster)
    const queues = await admin
      .queues(topic)
      .catch((error) => (error.code === 'topicNotExist' ? [] : Promise.reject(error)))
    return (await Promise.all(queues.map((queue) => admin.maxOffset(queue)))).reduce(
      (sum, end) => sum + end,
      0,
    )
  }

  async #connect() {
    const { connect } = await import('../../../dist/entry-points/client.js')
    return new Map([
      [this.source, await connect({ namesrv: this.source.namesrv, ...credentials })],
      [this.target, await connect({ namesrv: this.target.namesrv, ...root })],
    ])
  }

  atSource(...words) {
    return resultOf(this.#ternmq(words, this.source, credentials))
  }

  startImport(...flags) {
    return this.#ternmq(['import', this.source.namesrv, ...flags], this.target, root)
  }

  import(...flags) {
    return resultOf(this.startImport(...flags))
  }

  #ternmq(words, cluster, user) {
    const [lines, rows] = [[], []]
    const child = new Child({
      name: `ternmq ${words.join(' ')}`,
      command: process.execPath,
      args: [join(projectDir, 'dist/program/main.js'), ...words, '-n', cluster.namesrv, '--json'],
      env: {
        ...{
          TERNMQ_ACCESS_KEY: user.accessKey,
          TERNMQ_SECRET_KEY: user.secretKey,
          XDG_CONFIG_HOME: this.#dir,
        },
        ...{
          TERNMQ_SOURCE_ACCESS_KEY: credentials.accessKey,
          TERNMQ_SOURCE_SECRET_KEY: credentials.secretKey,
        },
      },
      cwd: this.#dir,
      logFile: join(this.#dir, `command-${this.#children.length}.log`),
      onLine: (line) => (line.startsWith('{"') ? rows.push(JSON.parse(line)) : lines.push(line)),
    })
    this.#children.push(child)
    return { child, lines, rows }
  }
}

async function resultOf({ child, lines }) {
  const how = await child.ended
  if (how !== 0) throw new Error(`${child.name} ended with ${how}: ${await child.tail(40)}`)
  return JSON.parse(lines.join('\n'))
}

function partsOf(key) {
  const [kind, number] = key.split('-')
  return { key, kind, number: Number(number) }
}

export const importNames = Object.keys(story)

/** @param checks the story ends after the last one of these. Empty: all */
export async function runImport({ name, dir, checks, report }) {
  const last =
    checks.length > 0 ? importNames.findLastIndex((check) => checks.includes(check)) : importNames.length
  const move = new Move(dir)
  try {
    await move.start()
    for (const check of importNames.slice(0, last + 1))
      if (!(await report.check(`${name} ${check}`, () => story[check](move)))) return
  } finally {
    await move.stop()
  }
}
