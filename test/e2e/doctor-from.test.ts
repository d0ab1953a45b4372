import assert from 'node:assert/strict'
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { describe, it, type TestContext } from 'node:test'
import { FREE_PORTS, ServerProcess } from '../harness/server-process.ts'
import { testFolder } from '../harness/test-end.ts'
import { unpackStore } from '../store-format/store-archive.ts'

const fixtures = new URL('test/fixtures/', import.meta.resolve('ternmq/package.json'))

/** Sizes of the files in the fixture of RocketMQ 5. */
const SIZES = [
  'mappedFileSizeCommitLog=1048576',
  'mappedFileSizeConsumeQueue=6000',
  'maxHashSlotNum=100',
  'maxIndexNum=400',
]

/** A home folder with RocketMQ's store at its default place. */
function homeWith(t: TestContext, archive = 'store-5x/store-clean'): string {
  const home = testFolder(t)
  const top = `${home}/store/store-clean`
  unpackStore(readFileSync(new URL(`${archive}.tar.gz`, fixtures)), `${home}/store`)
  if (existsSync(top))
    for (const name of readdirSync(top)) renameSync(`${top}/${name}`, `${home}/store/${name}`)
  return home
}

/** Returns the rows as lines, and those of failed checks apart. */
async function examine(t: TestContext, home: string, lines: readonly string[], name = 'broker.conf') {
  mkdirSync(`${home}/conf`, { recursive: true })
  writeFileSync(`${home}/conf/${name}`, ['listenPort=0', ...lines].join('\n'))
  const args = ['doctor', '--from', `conf/${name}`, '--json']
  const { code, stderr, stdout } = await new ServerProcess(t, args, {
    cwd: home,
    environment: { HOME: home, USERPROFILE: home },
  }).ended
  assert.notEqual(stdout, '', stderr)
  const rows: { isOk: boolean; what: string; finding: string; todo: string }[] = JSON.parse(stdout)
  const textOf = (some: typeof rows) =>
    some.map(({ finding, todo, what }) => `${what}: ${finding} => ${todo}`)
  const failed = textOf(rows.filter(({ isOk }) => !isOk))
  assert.equal(code, Math.min(failed.length, 1))
  return { all: textOf(rows).join('\n'), failed }
}

function filesIn(dir: string): string[] {
  return readdirSync(dir, { recursive: true, encoding: 'utf8' }).map(
    (name) => `${name} ${statSync(`${dir}/${name}`).mtimeMs}`,
  )
}

describe('doctor --from', () => {
  it("accepts RocketMQ's store, and changes nothing in it", async (t) => {
    const home = homeWith(t)
    const before = filesIn(`${home}/store`)
    const { all, failed } = await examine(t, home, [
      `storePathRootDir=${home}/store`,
      'brokerName=old',
      'useEpollNativeSelector=true',
      ...SIZES,
    ])
    assert.deepEqual(failed, [])
    assert.match(
      all,
      /have no effect: useEpollNativeSelector.*name: old in cluster.*no process uses the store.*\(2 files\)/s,
    )
    assert.deepEqual(filesIn(`${home}/store`), before)
  })

  it('names all refused keys, the default store of RocketMQ, and the size of its files [sweep]', async (t) => {
    const home = homeWith(t)
    const { failed } = await examine(t, home, [
      'storeType=defaultRocksDB',
      'flushDiskType=SYNC',
      'aclEnabel=true',
      'brokerIP1=192.0.2.1',
    ])
    const expected = [
      /^setting storeType: .*RocksDB.*broker.conf:2:1/,
      /^setting flushDiskType: .*broker.conf:3:1/,
      /^setting aclEnabel: .*did you mean aclEnable/,
      /^store: .*would create an empty one in .\/data => add storePathRootDir=/,
      /^format: .*set mappedFileSizeCommitLog=1048576/,
      /^network: brokerIP1 is 192.0.2.1.*add bindAddress/,
    ]
    assert.equal(failed.length, expected.length, failed.join('\n'))
    for (const [index, pattern] of expected.entries()) assert.match(String(failed[index]), pattern)
  })

  it('finds the broker that uses the store and the port [sweep]', async (t) => {
    const home = testFolder(t)
    const server = new ServerProcess(t, ['start', ...FREE_PORTS, '--store-path-root-dir', `${home}/store`])
    const { broker, namesrv } = (await server.logged('ready')) as Record<string, { port: number }>
    await new ServerProcess(t, ['-n', `127.0.0.1:${namesrv?.port}`, 'message', 'send', 'orders', 'one']).ended
    const lines = [`storePathRootDir=${home}/store`, `listenPort=${broker?.port}`]
    const { failed } = await examine(t, home, lines)
    assert.match(
      failed.join('\n'),
      new RegExp(`^lock: .* is locked by .*^port ${broker?.port}: .* is in use`, 'ms'),
    )
  })

  it('names the command that converts a store of DLedger [sweep]', async (t) => {
    const home = homeWith(t, 'store-dledger/dledger')
    const { failed } = await examine(t, home, [`storePathRootDir=${home}/store`])
    assert.match(failed.join('\n'), /^format: .*ternmq store convert/m)
  })

  it('finds accounts beside the file, their mistakes, and the users that are not read [sweep]', async (t) => {
    const home = homeWith(t)
    mkdirSync(`${home}/store/config/users`)
    writeFileSync(`${home}/store/config/users/CURRENT`, '')
    mkdirSync(`${home}/etc`)
    writeFileSync(
      `${home}/etc/plain_acl.yml`,
      'accounts:\n- accessKey: billing1\n  secretKey: "12345678"\n  topicPerm: []\n',
    )
    const lines = [`storePathRootDir=${home}/store`, 'aclEnable=true', 'authenticationEnabled=true', ...SIZES]
    const { failed } = await examine(t, home, lines, '../etc/broker.conf')
    assert.match(
      failed.join('\n'),
      /add plainAclFile=.*etc.plain_acl.yml.*plain_acl.yml:4:3.*topicPerms.*copyUser/s,
    )
  })

  it('checks no store for a NameServer [sweep]', async (t) => {
    const { all, failed } = await examine(t, homeWith(t), [], 'namesrv.conf')
    assert.deepEqual(failed, [])
    assert.doesNotMatch(all, /^store/m)
    assert.match(all, /ternmq mqnamesrv -c/)
  })
})
