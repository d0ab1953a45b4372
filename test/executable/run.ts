// Runs dist/executable/ternmq as a user without Node.js does. `npm run test:executable` builds it first.
import assert from 'node:assert/strict'
import { copyFileSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { exitAfterReport, runSuite } from '../harness/report.ts'
import { ServerProcess } from '../harness/server-process.ts'
import { addressesOf } from '../harness/temporary-server.ts'
import { Ending, testFolder } from '../harness/test-end.ts'
import { checkCodecs, checkDashboard, checkProtocols } from './server-checks.ts'

const COMPRESSED_BYTES_MAX = 65_000_000

const ending = new Ending()
const home = testFolder(ending)
// far from the node_modules of the project
const file = join(home, 'ternmq')
copyFileSync('dist/executable/ternmq', file)
const places = join(home, '.cache/ternmq')

function run(args: readonly string[], variables = {}): ServerProcess {
  const environment = { PATH: home, HOME: home, TMPDIR: home, ...variables }
  return new ServerProcess(ending, args, { argv: [file], cwd: home, environment })
}

async function outputOf(args: readonly string[], variables = {}): Promise<string> {
  const { code, stderr, stdout } = await run(args, variables).ended
  assert.deepEqual([code, stderr], [0, ''])
  return stdout
}

function unpacked(path: string): string {
  const [name = '', ...others] = readdirSync(places)
  assert.deepEqual(others, [])
  return join(places, name, path)
}

await runSuite('executable', async (report) => {
  const { dependencies, version } = JSON.parse(readFileSync('package.json', 'utf8'))
  await report.check('six first starts at once', async () => {
    const outputs = await Promise.all(Array.from({ length: 6 }, () => outputOf(['--version'])))
    assert.deepEqual(new Set(outputs), new Set([`${version}\n`]))
  })
  await report.check('repairs its unpacked files', async () => {
    writeFileSync(unpacked('cli.cjs'), readFileSync(unpacked('cli.cjs')).fill(0, 1000, 2000))
    rmSync(unpacked('node_modules/snappy'), { recursive: true })
    assert.match(await outputOf(['--help']), /Usage: ternmq/)
  })
  await report.check('has each package, and the licences', async () => {
    const licences = await outputOf(['--licenses'])
    for (const text of ['The TernMQ authors', 'Node.js is licensed for use', 'react'])
      assert.ok(licences.includes(text), text)
    for (const [name, wanted] of Object.entries(dependencies)) {
      assert.ok(licences.includes(`${name} ${wanted}\n`), name)
      // the build leaves out some files of packages
      assert.ok(createRequire(unpacked('main.js'))(name), name)
    }
  })
  await report.check('loads no package from a folder above its own', async () => {
    const optional = join(home, 'node_modules/@node-rs/crc32-wasm32-wasi')
    mkdirSync(optional, { recursive: true })
    writeFileSync(join(optional, 'package.json'), JSON.stringify({ version: dependencies['@node-rs/crc32'] }))
    writeFileSync(join(optional, 'index.js'), 'process.exit(7)')
    // with this variable, @node-rs/crc32 prefers that package
    const server = run(['start', '--temporary'], { NAPI_RS_FORCE_WASI: 'true' })
    await checkCodecs(await addressesOf(server))
    await server.stop('SIGTERM')
  })
  for (const shape of [[], ['--replicas', '3'], ['--shards', '2']]) {
    const server = run(['start', '--temporary', ...shape])
    const addresses = await addressesOf(server)
    const name = ['start', ...shape].join(' ')
    await report.check(`${name}: compressed Kafka batches`, () => checkCodecs(addresses))
    await report.check(`${name}: a message by each other protocol`, () => checkProtocols(addresses))
    await report.check(`${name}: the dashboard and its API`, () => checkDashboard(addresses))
    await report.check(`${name}: a command`, async () => {
      assert.match(
        await outputOf(['-n', addresses.namesrv ?? '', 'message', 'print', 'batches']),
        /by snappy/,
      )
    })
    await report.check(`${name}: a clean stop`, async () => {
      const { code, stderr } = await server.stop('SIGTERM')
      assert.equal(code, 0, stderr)
      assert.doesNotMatch(stderr, /"level":50|Warning/)
    })
  }
  await report.check('takes at most 65 MB compressed', () => {
    // the fastest level gives an upper bound
    const { length } = gzipSync(readFileSync(file), { level: 1 })
    assert.ok(length <= COMPRESSED_BYTES_MAX, `${length} bytes`)
    return `${length} bytes with gzip -1`
  })
})
await ending.run()
// a failed check can leave a client that retries
exitAfterReport()
