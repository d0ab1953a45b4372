import assert from 'node:assert/strict'
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { describe, it, type TestContext } from 'node:test'
import { FREE_PORTS, ServerProcess } from '../harness/server-process.ts'
import { TestCli } from '../harness/test-cli.ts'
import { testFolder } from '../harness/test-end.ts'
import { unpackStore } from '../store-format/store-archive.ts'

const SIZES = ['--mapped-file-size-commit-log', '65536', '--mapped-file-size-consume-queue', '6000']
const folder = new URL('test/fixtures/store-dledger/', import.meta.resolve('ternmq/package.json'))

const FILES = ['00000000000000000000', '00000000000000065536', '00000000000000131072'] as const

interface Queue {
  readonly topic: string
  readonly messages: number
  readonly firstOffset: number
  readonly lastOffset: number
}

function unpacked(t: TestContext, name = 'dledger'): string {
  const dir = `${testFolder(t)}/store`
  unpackStore(readFileSync(new URL(`${name}.tar.gz`, folder)), dir)
  return dir
}

async function refusal(t: TestContext, dir: string, ...more: string[]): Promise<string> {
  const args = ['start', ...FREE_PORTS, '--store-path-root-dir', dir, ...more]
  const { code, stderr } = await new ServerProcess(t, args).ended
  assert.equal(code, 1)
  return stderr
}

/** Runs the command that an error names. */
async function runCommandIn(error: string): Promise<void> {
  const [, words = ''] = /ternmq (store convert .*?)\. Then/.exec(error) ?? []
  const { exitCode, error: failure } = await new TestCli().run(...words.split(' '))
  assert.equal(exitCode, 0, failure)
}

async function ordersIn(dir: string): Promise<Queue[]> {
  return new TestCli().json('store', 'check', dir, '--topic', 'orders')
}

/** Changes a byte in the record of an entry of DLedger's log, counted from 0 or from the end. */
function damage(path: string, entry: number): void {
  const bytes = readFileSync(path)
  const starts: number[] = []
  for (let at = 0; bytes.readInt32BE(at) === 1; at += bytes.readInt32BE(at + 4)) starts.push(at)
  const at = (starts.at(entry) ?? 0) + 48 + 88
  writeFileSync(path, bytes.fill(bytes.readUInt8(at) ^ 1, at, at + 1))
}

describe('A store of DLedger', () => {
  const member = ['enableDLegerCommitLog=true', 'dLegerPeers=n0-127.0.0.1:1', 'dLegerSelfId=n0']

  for (const [name, count, unread] of [
    ['dledger', 472, 6],
    ['plain-then-dledger', 773, 7],
  ] as const)
    it(`is refused with a command that keeps its messages and offsets: ${name}`, async (t) => {
      const dir = unpacked(t, name)
      const error = await refusal(t, dir)
      assert.equal(await refusal(t, dir, ...member), error)
      await runCommandIn(error)
      const target = `${dir}-ternmq`
      const server = new ServerProcess(t, ['start', ...FREE_PORTS, ...SIZES, '--store-path-root-dir', target])
      const { clients } = await server.logged('ready', 'clients')
      const namesrv = ['-n', String(clients).replace('NAMESRV_ADDR=', '')]
      const cli = new TestCli()
      const printed = await cli.json<{ keys: string }[]>(
        'message',
        'print',
        'orders',
        '--max',
        '999',
        ...namesrv,
      )
      const all = printed.map(({ keys }) => keys)
      // whether the waiting ones are due depends on the day of this run
      const isEarly = (key: string): boolean => !/^t?late-/.test(key)
      assert.equal(new Set(all).size, all.length)
      assert.equal(all.filter(isEarly).length, count)
      const progress = await cli.json<{ topic: string; committed: number }[]>(
        'group',
        'progress',
        'billing',
        ...namesrv,
      )
      const read = progress.filter(({ topic }) => topic === 'orders').map(({ committed }) => committed)
      assert.equal((read[0] ?? 0) + (read[1] ?? 0), count - unread)
      assert.equal((await server.stop('SIGTERM')).code, 0)
      assert.doesNotMatch(server.stdout, /"level":50/)
    })

  it('is found in storePathDLedgerCommitLog', async (t) => {
    const dir = unpacked(t)
    renameSync(`${dir}/dledger-n0/data`, `${dir}-log`)
    writeFileSync(`${dir}.conf`, `storePathDLedgerCommitLog=${dir}-log\n`)
    const error = await refusal(t, dir, '-c', `${dir}.conf`)
    assert.match(error, /and remove storePathDLedgerCommitLog/)
    await runCommandIn(error)
    assert.deepEqual(
      (await ordersIn(`${dir}-ternmq`)).map(({ messages }) => messages),
      [236, 236],
    )
  })

  it('keeps its queue offsets if the first messages have expired', async (t) => {
    const dir = unpacked(t)
    rmSync(`${dir}/dledger-n0/data/${FILES[0]}`)
    await new TestCli().json('store', 'convert', dir, `${dir}-new`)
    const queues = await ordersIn(`${dir}-new`)
    assert.deepEqual(
      queues.map(({ firstOffset, lastOffset }) => [firstOffset > 0, lastOffset]),
      [
        [true, 235],
        [true, 235],
      ],
    )
  })

  it('is converted without an incomplete last entry, but not with damage before it', async (t) => {
    const dir = unpacked(t)
    const cli = new TestCli()
    damage(`${dir}/dledger-n0/data/${FILES[2]}`, -1)
    const { out } = await cli.run('store', 'convert', dir, `${dir}-a`)
    assert.match(out, /Copied 508 messages.*\nThe last entry of the log, at \d+, is incomplete/)
    assert.match((await cli.run('store', 'convert', dir, `${dir}-a`)).error, /exists: choose a new folder/)
    for (const name of [FILES[2], FILES[1]]) {
      damage(`${dir}/dledger-n0/data/${name}`, 3)
      const { error } = await cli.run('store', 'convert', dir, `${dir}-${name}`)
      assert.match(error, new RegExp(`${name} is damaged at byte \\d+.* another member`))
      assert.equal(existsSync(`${dir}-${name}`), false)
    }
  })

  it('is named by the other store commands', async (t) => {
    const { error } = await new TestCli().run('store', 'check', unpacked(t))
    assert.match(error, /DLedger format: .*ternmq store convert/)
  })
})

describe('The store of a member of a Raft group', () => {
  it('is not rebuilt until it has left the group', async (t) => {
    const old = unpacked(t)
    const dir = `${old}-new`
    const cli = new TestCli()
    await cli.json('store', 'convert', old, dir)
    mkdirSync(`${dir}/ternmq/raft`)
    const { error, exitCode } = await cli.run('store', 'rebuild', dir, '--yes')
    assert.equal(exitCode, 1)
    assert.match(error, /member of a Raft group.* copies the group again.* delete \S+ternmq\/raft/)
    assert.equal(existsSync(`${dir}/index`), true)
    rmSync(`${dir}/ternmq/raft`, { recursive: true })
    assert.equal((await cli.run('store', 'rebuild', dir, '--yes')).exitCode, 0)
  })
})
