import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { describe, it, type TestContext } from 'node:test'
import { testPemPath } from '#ternmq/base/host/test-kit/test-pem.ts'
import { type Client, connect, Reject } from '#ternmq/client/index.ts'
import { until } from '../harness/eventually.ts'
import { freePorts } from '../harness/free-ports.ts'
import { ServerProcess } from '../harness/server-process.ts'
import { TestCli } from '../harness/test-cli.ts'
import { testFolder } from '../harness/test-end.ts'
import { TestSystem, untilTopic } from '../harness/test-system.ts'
import { AlertReceiver, TOKEN } from './alert-receiver.ts'

type Settings = Readonly<Record<string, string>>

/** Solves the problem of a disk, however full that of this machine is. */
const NO_DISK_LIMIT = ['broker', 'set', 'alertDiskPercent', '0']

/** `ternmq broker` in a process, which can be started again with its store and ports. */
class AlertingBroker {
  readonly runs: ServerProcess[] = []
  address = ''
  metricsUrl = ''
  readonly #t: TestContext
  #environment: Settings = {}
  #file = ''

  constructor(t: TestContext) {
    this.#t = t
  }

  static async create(
    t: TestContext,
    namesrv: string,
    { url }: AlertReceiver,
    settings: Settings = {},
  ): Promise<AlertingBroker> {
    const [broker, ports] = [new AlertingBroker(t), await freePorts()]
    broker.address = `127.0.0.1:${ports.broker}`
    broker.metricsUrl = `http://127.0.0.1:${ports.http}/metrics`
    const all = {
      ...{
        brokerName: 'shop',
        listenPort: ports.broker,
        httpPort: ports.http,
        storePathRootDir: testFolder(t),
      },
      ...{ grpcServerMode: 'disabled', dashboardMode: 'disabled', mappedFileSizeCommitLog: '16MiB' },
      ...{ alertWebhookUrl: url, alertCheckIntervalMs: 200, alertAfterMs: 0, alertDiskPercent: 0 },
      ...settings,
    }
    // changes at run time override a file, also after a restart
    broker.#file = `${testFolder(t)}/broker.conf`
    writeFileSync(
      broker.#file,
      Object.entries(all)
        .map(([name, value]) => `${name}=${value}\n`)
        .join(''),
    )
    broker.#environment = { NAMESRV_ADDR: namesrv, NODE_EXTRA_CA_CERTS: testPemPath('ca.pem') }
    return broker
  }

  get running(): ServerProcess {
    return this.runs.at(-1) ?? assert.fail('it has not started')
  }

  /** Of all its runs, in the form of `AlertReceiver.lines`. */
  get logged(): string[] {
    return this.runs
      .flatMap(({ stdout }) => stdout.split('\n').filter((line) => /"msg":"alert \w+"}$/.test(line)))
      .map((line) => JSON.parse(line))
      .map(({ kind, reason, status, subject }) => `${kind} ${subject} ${reason ?? status}`)
  }

  async start(): Promise<void> {
    this.runs.push(
      new ServerProcess(this.#t, ['broker', '-c', this.#file], { environment: this.#environment }),
    )
    await this.running.printed(/"broker":\{/)
  }

  async kill(): Promise<void> {
    this.running.signal('SIGKILL')
    await this.running.ended
  }

  async metric(name: string): Promise<number> {
    const lines = (await (await fetch(this.metricsUrl)).text()).split('\n')
    return Number(
      lines
        .find((line) => line.startsWith(name))
        ?.split(' ')
        .at(-1),
    )
  }

  /** Waits until it has noted the responses of the webhook. A kill before that repeats a request. */
  delivered(): Promise<void> {
    return until(async () => (await this.metric('ternmq_alert_notices_waiting')) === 0)
  }
}

async function startNamesrv(t: TestContext): Promise<TestSystem> {
  const system = await TestSystem.start(t)
  await system.stopBroker()
  return system
}

/** Creates `orders` with three messages, and groups that have read none of them. */
async function fill(client: Client, cli: TestCli, groups: readonly string[]): Promise<void> {
  await until(async () => (await cli.run('topic', 'create', 'orders', '--queues', '1')).exitCode === 0)
  await untilTopic(client, 'orders')
  for (const body of ['a', 'b', 'c']) await client.producer().send({ topic: 'orders', body })
  for (const group of groups) {
    await cli.json('group', 'create', group)
    await cli.json('offset', 'reset', group, 'orders', '--to', 'earliest')
  }
}

/** Each problem has one start, and one end after it. */
function assertOnce(lines: readonly string[], ends: readonly string[]): void {
  const problemOf = (line: string): string => line.replace(/ \w+$/, '')
  const byProblem = (one: string, other: string): number => problemOf(one).localeCompare(problemOf(other))
  const wanted = ends.flatMap((end) => [`${problemOf(end)} firing`, end])
  assert.deepEqual(lines.toSorted(byProblem), wanted.toSorted(byProblem))
}

describe('alerts of real processes (TERN_GET_ALERTS, TERN_TEST_ALERT)', { concurrency: true }, () => {
  it('start once and end once, with users, over https, and through a kill', async (t) => {
    const [system, receiver] = [await startNamesrv(t), await AlertReceiver.start(t, 'https')]
    const broker = await AlertingBroker.create(t, system.namesrv, receiver, {
      authenticationEnabled: 'true',
      authorizationEnabled: 'true',
      initAuthenticationUser: '{"username":"root","password":"secret-of-root"}',
    })
    await broker.start()
    const cli = new TestCli(system)
    cli.credentials = { accessKey: 'root', secretKey: 'secret-of-root' }
    await using client = await connect({ namesrv: system.namesrv, ...cli.credentials })
    await fill(client, cli, ['billing', 'old'])
    await cli.json('broker', 'set', 'alertIgnore', 'backlog:old')
    await cli.json('broker', 'set', 'alertBacklogMessages', '3')
    await cli.json('broker', 'set', 'alertDiskPercent', '1')
    await receiver.got(
      'noMembers billing firing',
      'noMembers old firing',
      'backlog billing firing',
      `disk ${broker.address} firing`,
    )
    const { since, ...notice } = receiver.notices.find(({ kind }) => kind === 'backlog') ?? assert.fail()
    assert.match(since, /^20\d\d-.*Z$/)
    assert.deepEqual(
      { ...notice, finding: notice.finding.replace(/\d+ s/, '1 s') },
      {
        ...{
          id: 'DefaultCluster/shop/backlog/billing',
          status: 'firing',
          kind: 'backlog',
          severity: 'warning',
        },
        ...{
          cluster: 'DefaultCluster',
          broker: 'shop',
          subject: 'billing',
          value: 3,
          limit: 3,
          unit: 'messages',
        },
        finding: 'Group billing has 3 unread messages, the oldest from 1 s ago.',
        command: 'ternmq group queues billing',
      },
    )
    assert.equal(receiver.requests[0]?.headers.authorization, `Basic ${btoa(`user:${TOKEN}`)}`)

    await broker.delivered()
    await broker.kill()
    await broker.start()
    await until(async () => (await cli.run('broker', 'alerts')).exitCode === 0)
    const open = await cli.json<{ kind: string; isSent: boolean }[]>('broker', 'alerts')
    assert.deepEqual(open.map(({ isSent, kind }) => `${kind} ${isSent}`).sort(), [
      'backlog true',
      'disk true',
      'noMembers true',
      'noMembers true',
    ])

    let isFailing = true
    const consumer = client.consumer({ group: 'billing', topic: 'orders' })
    const running = consumer.run(({ text }) => {
      if (isFailing && text === 'b') throw new Reject('invalid')
    })
    await receiver.got('deadLetters billing firing', 'noMembers billing solved', 'backlog billing solved')
    isFailing = false
    await untilTopic(client, '%DLQ%billing')
    await cli.json('dlq', 'redrive', 'billing')
    await cli.json('group', 'delete', 'old', '--yes')
    await cli.json(...NO_DISK_LIMIT)
    const ends = [
      'noMembers billing solved',
      'backlog billing solved',
      'deadLetters billing solved',
      'noMembers old gone',
      `disk ${broker.address} solved`,
    ]
    await receiver.got(...ends)
    await until(() => broker.logged.length >= 2 * ends.length)
    for (const lines of [receiver.lines, broker.logged]) assertOnce(lines, ends)
    assert.match((await cli.run('broker', 'alerts')).out, /No alert is open/)
    await consumer.close()
    await running
  })

  it('wait for a receiver that fails, do not hold up the stop, and keep the URL secret', async (t) => {
    const [system, receiver] = [await startNamesrv(t), await AlertReceiver.start(t)]
    const [broker, cli] = [await AlertingBroker.create(t, system.namesrv, receiver), new TestCli(system)]
    await broker.start()
    await until(async () => (await cli.run('broker', 'test-alert')).exitCode === 0)
    assert.deepEqual(receiver.lines, [`test ${broker.address} firing`])
    receiver.status = 307
    const failed = await cli.run('broker', 'test-alert')
    assert.equal(failed.exitCode, 1)
    assert.match(failed.out, /HTTP status 307\. Redirects are not followed/)
    assert.equal(await broker.metric('ternmq_alert_deliveries_failed_total'), 1)
    const changed = await cli.run('broker', 'set', 'alertWebhookUrl', receiver.url)
    assert.match(changed.error, /alertWebhookUrl can only be set at the start/)
    const outputs = [
      failed,
      await cli.run('broker', 'config'),
      await cli.run('broker', 'audit', '--json'),
      await cli.run('broker', 'alerts'),
    ]

    receiver.status = 'none'
    await cli.json('broker', 'set', 'alertDiskPercent', '1')
    await until(() => receiver.requests.length === 3)
    await cli.json(...NO_DISK_LIMIT)
    await until(() => broker.logged.includes(`disk ${broker.address} solved`))
    assert.equal((await broker.running.stop('SIGTERM')).code, 0)
    receiver.status = 200
    await broker.start()
    await receiver.got(`disk ${broker.address} solved`)
    assertOnce(receiver.lines.slice(1), [`disk ${broker.address} solved`])
    assert.deepEqual(new Set(receiver.requests.map(({ url }) => url)), new Set([`/${TOKEN}`]))

    for (const url of [receiver.url, `htp://${TOKEN}`]) {
      const environment = { TERNMQ_ALERT_WEBHOOK_URL: url }
      const { code, stderr, stdout } = await new ServerProcess(t, ['broker', '--print-config'], {
        environment,
        cwd: testFolder(t),
      }).ended
      assert.match(stdout + stderr, code === 0 ? /alertAfterMs=300000/ : /alertWebhookUrl must be a URL/)
      outputs.push({ out: stdout, error: stderr, exitCode: code ?? 0 })
    }
    const all = JSON.stringify([outputs, broker.runs.map(({ stderr, stdout }) => stdout + stderr)])
    assert.ok(!all.includes(TOKEN))
  })

  it('come from the master only, about its slave too, and continue at a promoted slave', async (t) => {
    const [system, receiver] = [await startNamesrv(t), await AlertReceiver.start(t)]
    // a slave counts as down until it has confirmed its log, which is an alert with alertAfterMs=0
    const master = await AlertingBroker.create(t, system.namesrv, receiver, { alertIgnore: 'brokerDown' })
    const slave = await AlertingBroker.create(t, system.namesrv, receiver, {
      brokerRole: 'SLAVE',
      brokerId: '1',
    })
    const [cli, client] = [new TestCli(system), await system.client()]
    await master.start()
    await fill(client, cli, ['billing'])
    await slave.start()
    await until(async () => (await master.metric('ternmq_slave_in_sync')) === 1)
    await cli.json('broker', 'set', 'alertIgnore', '', '--broker', master.address)
    slave.running.signal('SIGSTOP')
    await client.producer().send({ topic: 'orders', body: 'd' })
    await receiver.got('noMembers billing firing', `replicaBehind ${slave.address} firing`)
    await slave.kill()
    await receiver.got(`brokerDown ${slave.address} firing`)
    await master.running.stop('SIGTERM')
    await master.start()
    // a later alert shows that the new process has checked, and has not taken the slave for removed
    await until(
      async () =>
        (await cli.run('broker', 'set', 'alertDiskPercent', '1', '--broker', master.address)).exitCode === 0,
    )
    await receiver.got(`disk ${master.address} firing`)
    await cli.json(...NO_DISK_LIMIT, '--broker', master.address)
    await slave.start()
    const ends = [
      `replicaBehind ${slave.address} solved`,
      `brokerDown ${slave.address} solved`,
      `disk ${master.address} solved`,
    ]
    await receiver.got(...ends)
    await master.delivered()
    assert.deepEqual(slave.logged, [])
    await master.running.stop('SIGTERM')
    await until(async () => (await cli.run('broker', 'promote', slave.address)).exitCode === 0)
    await until(async () => (await cli.run('offset', 'skip', 'billing', 'orders', '--yes')).exitCode === 0)
    await receiver.got('noMembers billing solved')
    // with alertAfterMs=0, each moment in which the slave is out of sync is a problem of its own
    const behind = receiver.notices.filter(({ kind }) => kind === 'replicaBehind')
    const later = new Set<unknown>(behind.slice(2))
    const lines = receiver.lines.filter((_, index) => !later.has(receiver.notices[index]))
    assertOnce(lines, [...ends, 'noMembers billing solved'])
    assert.deepEqual(
      behind.map(({ status }) => status),
      behind.map((_, index) => (index % 2 === 0 ? 'firing' : 'resolved')),
    )
  })

  it('continue at the next leader of a Raft group, and tell that there is none', async (t) => {
    const [system, receiver] = [await startNamesrv(t), await AlertReceiver.start(t)]
    const names = ['n0', 'n1', 'n2']
    const peers = await Promise.all(
      names.map(async (name) => `${name}-127.0.0.1:${(await freePorts()).broker}`),
    )
    const group = { enableDLegerCommitLog: 'true', dLegerPeers: peers.join(';'), raftLingerMs: '0' }
    const members = await Promise.all(
      names.map((name) =>
        AlertingBroker.create(t, system.namesrv, receiver, {
          ...group,
          dLegerSelfId: name,
          alertIgnore: '*',
        }),
      ),
    )
    const member = (name: string): AlertingBroker => members[names.indexOf(name)] ?? assert.fail(name)
    const cli = new TestCli(system)
    /** @returns the leader, once so many members vote and are in sync */
    const settled = async (count: number): Promise<string> => {
      let rows: { member: string; role: string; isInSync: boolean }[] = []
      await until(async () => {
        rows = JSON.parse((await cli.run('broker', 'replication', '--json')).out || '[]')
        return rows.filter(({ isInSync, role }) => isInSync && /LEADER|FOLLOWER/.test(role)).length === count
      })
      return rows.find(({ role }) => role === 'LEADER')?.member ?? assert.fail()
    }
    await Promise.all(members.map((each) => each.start()))
    const first = await settled(3)
    await fill(await system.client(), cli, ['billing'])
    // with alertAfterMs=0, each election and each member that catches up would be an alert
    await cli.json('broker', 'set', 'alertIgnore', 'noMaster,replicaBehind')
    await receiver.got('noMembers billing firing')
    await member(first).delivered()
    // its response follows the commit of all earlier changes
    await cli.json('group', 'create', 'other')
    await member(first).kill()
    await receiver.got(`brokerDown ${first} firing`)
    const second = await settled(2)
    await member(second).delivered()
    await cli.json('broker', 'set', 'alertIgnore', 'replicaBehind')
    const last = member(names.find((name) => name !== first && name !== second) ?? '')
    await until(async () =>
      /alertIgnore +replicaBehind/.test((await cli.run('broker', 'config', '--broker', last.address)).out),
    )
    await member(second).kill()
    await receiver.got('noMaster shop firing')
    await member(first).start()
    await receiver.got('noMaster shop solved', `brokerDown ${first} solved`, `brokerDown ${second} firing`)
    await member(second).start()
    await settled(3)
    await cli.json('offset', 'skip', 'billing', 'orders', '--yes')
    const ends = ['noMembers billing solved', `brokerDown ${first} solved`, `brokerDown ${second} solved`]
    await receiver.got(...ends)
    // a member that returns before the election can see no leader for a moment too
    assertOnce(
      receiver.lines.filter((line) => !line.startsWith('noMaster')),
      ends,
    )
  })
})
