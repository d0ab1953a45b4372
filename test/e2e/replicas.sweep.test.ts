import assert from 'node:assert/strict'
import { mkdirSync, renameSync } from 'node:fs'
import { describe, it, type TestContext } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { createTestBroker } from '#ternmq/testing/index.ts'
import { until } from '../harness/eventually.ts'
import { FREE_PORTS, ServerProcess } from '../harness/server-process.ts'
import { type CliRun, TestCli } from '../harness/test-cli.ts'
import { testFolder } from '../harness/test-end.ts'

/** A row of `ternmq broker replication`. */
interface Member {
  readonly broker: string
  readonly member: string
  readonly role: string
  readonly leader: string
  readonly term: number
  readonly address: string
  readonly processId: number
  readonly isInSync: boolean
}

/** `ternmq start`, and the command line for it. */
interface Started {
  readonly server: ServerProcess
  run(...words: string[]): Promise<CliRun>
  members(): Promise<Member[]>
  /** Waits until this many members are in sync. */
  synced(count: number): Promise<Member[]>
}

function startProcess(t: TestContext, dir: string, ...options: string[]): ServerProcess {
  return new ServerProcess(t, ['start', ...FREE_PORTS, '--store-path-root-dir', dir, ...options])
}

async function start(t: TestContext, dir: string, ...options: string[]): Promise<Started> {
  const server = startProcess(t, dir, ...options)
  const { clients } = await server.logged('ready', 'clients')
  const namesrv = ['-n', String(clients).replace('NAMESRV_ADDR=', '')]
  const cli = new TestCli()
  const members = (): Promise<Member[]> => cli.rows('broker', 'replication', ...namesrv)
  const isVoting = ({ isInSync, role }: Member): boolean => isInSync && /LEADER|FOLLOWER/.test(role)
  return {
    server,
    members,
    run: (...words) => cli.run(...words, ...namesrv),
    synced: async (count) => {
      await until(async () => (await members()).filter(isVoting).length === count)
      return members()
    },
  }
}

async function succeeds(running: Promise<CliRun>): Promise<string> {
  const { error, exitCode, out } = await running
  assert.equal(exitCode, 0, error + out)
  return out
}

function withRole(members: readonly Member[], wanted: string): Member {
  const found = members.find(({ role }) => role === wanted)
  assert.ok(found, JSON.stringify(members))
  return found
}

/** Fetches a path of the supervisor, or of a member. */
async function fetchText({ stdout }: ServerProcess, path: string, member?: string): Promise<string> {
  const lines = stdout.split('\n').filter((line) => line.includes('"http":'))
  const { http } = lines.map((line) => JSON.parse(line)).findLast(({ self }) => self === member)
  return (await fetch(`http://127.0.0.1:${http.port}${path}`)).text()
}

describe('ternmq start --replicas', () => {
  it('has a leader when it is ready, survives its death, and continues at the next start', async (t) => {
    const dir = testFolder(t)
    const first = await start(t, dir, '--replicas', '3', '--broker-name', 'shop')
    await succeeds(first.run('topic', 'create', 'orders'))
    await succeeds(first.run('message', 'send', 'orders', 'before'))
    const old = withRole(await first.synced(3), 'LEADER')
    process.kill(old.processId, 'SIGKILL')
    await until(() => first.server.stdout.split('"member started"').length === 5)
    const members = await first.synced(3)
    assert.ok(withRole(members, 'LEADER').term > old.term)
    await succeeds(first.run('message', 'send', 'orders', 'after'))
    assert.equal((await first.server.stop('SIGINT')).code, 0)
    for (const { processId } of members) assert.throws(() => process.kill(processId, 0), { code: 'ESRCH' })

    assert.match((await startProcess(t, dir).ended).stderr, /start with --replicas 3/)
    const second = await start(t, dir, '--replicas', '3')
    const printed = await succeeds(second.run('message', 'print', 'orders'))
    for (const body of [/before/, /after/]) assert.match(printed, body)
    assert.equal(withRole(await second.members(), 'LEADER').broker, 'shop')
    await second.server.stop('SIGTERM')
  })

  it('starts one group per shard', async (t) => {
    const { members, server } = await start(t, testFolder(t), '--replicas', '2', '--shards', '2')
    const leaders = (await members()).filter(({ role }) => role === 'LEADER')
    assert.deepEqual(
      leaders.map(({ broker }) => broker),
      ['broker-a-0', 'broker-a-1'],
    )
    assert.equal((await server.stop('SIGTERM')).code, 0)
  })

  it('continues with the store of a single broker after the move that it names', async (t) => {
    const dir = `${testFolder(t)}/data`
    const single = await start(t, dir)
    await succeeds(single.run('message', 'send', 'orders', 'alone'))
    await single.server.stop('SIGTERM')
    assert.match((await startProcess(t, dir, '--replicas', '3').ended).stderr, /move everything .*replica-0/)
    renameSync(dir, `${dir}-old`)
    mkdirSync(dir)
    renameSync(`${dir}-old`, `${dir}/replica-0`)
    const group = await start(t, dir, '--replicas', '3')
    await succeeds(group.run('broker', 'promote', withRole(await group.synced(3), 'FOLLOWER').address))
    assert.match(await succeeds(group.run('message', 'print', 'orders')), /alone/)
    await group.server.stop('SIGTERM')
  })
})

describe('The commands for a Raft group', () => {
  it('change the leader, pass changes on to it, and remove a member', async (t) => {
    const { members, run, server, synced } = await start(t, testFolder(t), '--replicas', '3')
    const next = withRole(await synced(3), 'FOLLOWER')
    assert.match(
      (await run('broker', 'rebuild', next.address, '--yes')).error,
      /stop it, empty its store folder/,
    )
    assert.match(await succeeds(run('broker', 'promote', next.address)), /is the leader of broker-a now/)
    assert.deepEqual(
      (await members()).map(({ leader }) => leader),
      Array(3).fill(next.member),
    )
    assert.match(await succeeds(run('broker', 'promote', next.address)), /already/)

    const other = withRole(await synced(3), 'FOLLOWER')
    const atOther = ['--broker', other.address]
    await succeeds(run('topic', 'create', 'orders', ...atOther))
    await succeeds(run('broker', 'set', 'fileReservedTime', '99', ...atOther))
    for (const { address } of await members()) {
      const words = ['broker', 'config', '--name', 'fileReservedTime', '--broker', address]
      await until(async () => /fileReservedTime +99/.test((await run(...words)).out))
    }
    await succeeds(run('topic', 'delete', 'orders', '--yes'))

    const remove = (name: string): Promise<CliRun> => run('broker', 'remove-member', name, '--yes')
    assert.match((await remove('n7')).error, /no member n7. Its members are: n0, n1, n2/)
    assert.match(await succeeds(run('broker', 'remove-member', 'n7', '--yes', '--if-exists')), /^Nothing to/)
    assert.equal((await remove(next.member)).exitCode, 1)
    assert.match(await succeeds(remove(other.member)), /2 voters, of which none may fail/)
    const again = run('broker', 'remove-member', other.member, '--yes', '--if-exists')
    assert.match(await succeeds(again), /^Nothing to/)
    await server.stop('SIGTERM')
  })

  it('have metrics of their own', async (t) => {
    const { server, synced } = await start(t, testFolder(t), '--replicas', '3')
    const values = (page: string, name: string): number[] =>
      [...page.matchAll(new RegExp(`^ternmq_${name}\\{\\S+ (\\S+)$`, 'gm'))].map(([, value]) => Number(value))
    const names = [
      'raft_is_leader',
      'raft_has_leader',
      'raft_voters_reachable',
      'raft_peer_up',
      'slave_in_sync',
    ]
    const wanted = { LEADER: [[1], [1], [3], [1, 1], []], FOLLOWER: [[0], [1], [3], [], []] }
    // on a busy machine, a member can be silent for a moment
    for (const [role, expected] of Object.entries(wanted))
      await until(async () => {
        const page = await fetchText(server, '/metrics', withRole(await synced(3), role).member)
        return isDeepStrictEqual(
          names.map((name) => values(page, name)),
          expected,
        )
      })
    await until(async () => /"ready"/.test(await fetchText(server, '/readyz')))
    await server.stop('SIGTERM')
  })

  it('report a member that is down, and a missing majority', async () => {
    await using broker = await createTestBroker({ replicas: 3 })
    const run = (...words: string[]): Promise<CliRun> => new TestCli().run(...words, '-n', broker.namesrv)
    const reports = async (state: number, wanted: RegExp): Promise<void> => {
      await until(async () => wanted.test((await run('doctor')).out))
      const check = await run('check', 'brokers')
      assert.equal(check.exitCode, state, check.out)
      const doctor = await run('doctor')
      assert.equal(doctor.exitCode, Math.min(state, 1), doctor.out)
      assert.doesNotMatch(doctor.out + check.out, /promote|brokerRole|slave|inSyncReplicas|check that disk/)
    }
    await reports(0, /n\d is the leader in term \d+, 3 of 3 voters/)
    const first = broker.leader
    await broker.stopMember()
    await reports(1, new RegExp(`member ${first} of broker-a +\\S+ is down`))
    await broker.stopMember()
    await reports(2, /only 1 of 3 voters can be reached, and 2 are needed/)
    assert.match((await run('broker', 'replication')).out, /broker-a has no leader, .*start the members/)
    // a request that reaches the last leader before it steps down loses its connection
    await until(async () =>
      /Start the members that are down/.test((await run('topic', 'create', 'orders')).error),
    )
  })
})
