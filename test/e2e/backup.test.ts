import assert from 'node:assert/strict'
import { chownSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { describe, it, type TestContext } from 'node:test'
import { type Ended, FREE_PORTS, ServerProcess } from '../harness/server-process.ts'
import { TestCli } from '../harness/test-cli.ts'
import { testFolder } from '../harness/test-end.ts'

const SMALL = 'mappedFileSizeCommitLog=1048576\nmaxHashSlotNum=100\nmaxIndexNum=1000\n'

function run(t: TestContext, ...words: string[]): Promise<Ended> {
  return new ServerProcess(t, words).ended
}

/** Starts a server, and returns a command line for it. */
async function start(
  t: TestContext,
  ...options: string[]
): Promise<{ server: ServerProcess; ask: (...words: string[]) => Promise<string> }> {
  const server = new ServerProcess(t, ['start', ...FREE_PORTS, ...options])
  const { clients } = await server.logged('ready', 'clients')
  const ask = async (...words: string[]): Promise<string> => {
    const namesrv = String(clients).replace('NAMESRV_ADDR=', '')
    const { error, exitCode, out } = await new TestCli().run(...words, '-n', namesrv)
    assert.equal(exitCode, 0, error + out)
    return out
  }
  return { server, ask }
}

/** The distinct modes of a folder and of everything in it. */
function modesIn(dir: string): string[] {
  const paths = ['', ...readdirSync(dir, { recursive: true, encoding: 'utf8' })]
  return [...new Set(paths.map((path) => (statSync(`${dir}/${path}`).mode & 0o777).toString(8)))].sort()
}

describe('ternmq backup and ternmq restore', () => {
  it('restore a running Raft group as a new one, in private files [sweep]', async (t) => {
    const dir = testFolder(t)
    const [conf, backups, store] = [`${dir}/broker.conf`, `${dir}/backups`, `${dir}/store`]
    writeFileSync(conf, `${SMALL}storePathRootDir=${store}\n`)
    const first = await start(t, '-c', conf, '--replicas', '2')
    await first.ask('topic', 'create', 'orders')
    await first.ask('message', 'send', 'orders', 'saved')
    const made = await run(t, 'backup', backups, '-c', conf, '--json')
    const { messages, number, settingFiles, stores } = JSON.parse(made.stdout)
    assert.deepEqual([made.code, number, messages, settingFiles], [0, 1, 1, [conf]])
    await first.server.stop('SIGTERM')
    rmSync(store, { recursive: true })

    const restored = await run(t, 'restore', backups, '-c', conf)
    assert.match(restored.stdout, /Restored backup 1 .*: 1 message\..*Start with --replicas as before/s)
    if (process.platform !== 'win32')
      for (const each of [backups, store]) assert.deepEqual(modesIn(each), ['600', '700'])
    const second = await start(t, '-c', conf, '--replicas', '1')
    assert.match(await second.ask('message', 'print', 'orders'), /saved/)
    await second.server.stop('SIGTERM')
    // the new group counts its terms anew, so only its id tells the backups apart
    const later = await run(t, 'backup', `${dir}/later`, '--store-path-root-dir', `${store}/replica-0`)
    assert.equal(later.code, 0, later.stderr)
    const listed = (await run(t, 'backup', `${dir}/later`, '--list')).stdout
    assert.match(listed, /Raft group [0-9a-f]{16}, term \d+, log end \d+/)
    assert.match(stores.at(-1).raftGroup, /^[0-9a-f]{16}$/)
    assert.ok(!listed.includes(stores.at(-1).raftGroup))

    const [piece] = readdirSync(`${backups}/log`)
    const path = `${backups}/log/${piece}`
    writeFileSync(path, readFileSync(path, 'latin1').replace('saved', 'SAVED'), 'latin1')
    const other = ['--store-path-root-dir', `${dir}/other`]
    assert.equal((await run(t, 'restore', backups, ...other)).code, 1)
    await assert.rejects(start(t, ...other), /ternmq restore has not finished/)
    const checked = await run(t, 'store', 'check', `${dir}/other`)
    assert.equal(checked.code, 1)
    assert.match(checked.stderr, /ternmq restore has not finished/)
    assert.equal((await run(t, 'restore', backups, ...other, '--accept-damage')).code, 3)

    assert.match((await run(t, 'store', 'check', conf)).stderr, /is a file: give the folder/)
    // Windows reports such a path as missing
    if (process.platform !== 'win32')
      assert.match(
        (await run(t, 'restore', backups, '--store-path-root-dir', conf)).stderr,
        /is a file: give/,
      )
  })

  const skip = process.geteuid?.() !== 0 && 'needs root'
  it('keep root from locking out the user of the broker', { skip }, async (t) => {
    const dir = testFolder(t)
    const [backups, store] = [`${dir}/backups`, `${dir}/store`]
    mkdirSync(`${store}/namesrv`, { recursive: true })
    writeFileSync(`${store}/namesrv/kvConfig.json`, '{}')
    chownSync(store, 10_001, 10_001)
    const backup = (): Promise<Ended> => run(t, 'backup', backups, '--store-path-root-dir', store)
    assert.equal((await backup()).code, 0)
    chownSync(backups, 10_001, 10_001)
    const { code, stderr } = await backup()
    assert.deepEqual([code, readdirSync(`${backups}/backups`).length], [2, 1])
    assert.match(stderr, /sudo -u '#10001'/)
    const { stdout } = await run(t, 'restore', backups, '--store-path-root-dir', `${dir}/new`)
    assert.match(stdout, /Only root can read .*chown -R/)
  })
})
