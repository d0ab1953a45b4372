// `npm run test:faults -- engine`: compares the committed Raft engine with a new build of its source, and
// with etcd's engine (engine/README.md). It compares the other modules with new builds too.
import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { compressSync } from 'lz4-napi'
import { lz4BlockContent, lz4DecoderOf } from '#ternmq/base/host/real/lz4-block.ts'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { runChaos } from '#ternmq/replication/raft/engine/test-kit/test-chaos.ts'
import { WasmEngine } from '#ternmq/replication/raft/engine/wasm-engine.ts'
import { compileEngine } from '#ternmq/replication/raft/engine/wasm-instance.ts'
import { runSessions } from '../fuzz/http2-sessions.ts'
import { type Report, runSuite } from '../harness/report.ts'
import { runTool } from '../harness/run-tool.ts'
import { EtcdEngine } from './etcd-engine.ts'
import { EtcdProcess } from './etcd-process.ts'
import { rebuiltEngine } from './rebuilt.ts'
import { type CreateEngine, runScenario } from './scenario.ts'

const help = `npm run test:faults -- engine [options]
  --only PART           rebuilt: with a new build; etcd: with etcd's engine; lz4, http2: these modules with a new build
  --seed N              first seed (default 1)
  --seeds N             number of seeds (default 20)
  --cache FOLDER        keep the new build there, until its source or the compiler changes

Requires cargo with the target wasm32-unknown-unknown, clang with wasi-libc, Go, and their registries.
`

const { values } = parseArgs({
  options: {
    only: { type: 'string' },
    seed: { type: 'string', default: '1' },
    seeds: { type: 'string', default: '20' },
    cache: { type: 'string' },
    help: { type: 'boolean', default: false },
  },
})
const committed: CreateEngine = (options) => new WasmEngine(options)
const parts = { rebuilt: compareWithRebuilt, etcd: compareWithEtcd, lz4: compareLz4, http2: compareHttp2 }
const chosen = Object.entries(parts).filter(([name]) => (values.only ?? name) === name)

if (values.help) process.stdout.write(help)
else if (chosen.length === 0)
  refuse(`--only: there is no part ${values.only}. Parts: ${Object.keys(parts).join(', ')}`)
else if (![values.seed, values.seeds].every((text) => /^[1-9]\d*$/.test(text)))
  refuse('--seed and --seeds must be whole numbers from 1')
else await runSuite('engine', runParts)

function refuse(reason: string): void {
  process.stderr.write(`${reason}\n`)
  process.exitCode = 2
}

async function runParts(report: Report): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'ternmq-engine-'))
  await Promise.all(
    chosen.map(([name, run]) => run(report, folder).catch((error) => report.fail(name, error))),
  )
  rmSync(folder, { recursive: true, force: true })
}

async function compareWithRebuilt(report: Report, folder: string): Promise<void> {
  const bytes = await rebuiltEngine(folder, values.cache)
  const isSame = bytes.equals(readFileSync('engine/raft.wasm'))
  process.stdout.write(
    `the new build has ${isSame ? 'the same bytes as' : 'other bytes than'} engine/raft.wasm\n`,
  )
  const module = compileEngine(bytes)
  const create: CreateEngine = (options) => new WasmEngine(options, module)
  const advice = 'the traces differ; if the source has changed, run npm run engine'
  await forEachSeed(report, 'rebuilt', (seed) => {
    assert.equal(runChaos(seed, { create }).trace, runChaos(seed).trace, advice)
    assert.equal(runScenario(seed, create).trace, runScenario(seed, committed).trace, advice)
  })
}

async function compareWithEtcd(report: Report, folder: string): Promise<void> {
  const program = join(folder, 'etcd')
  await runTool('go', ['build', '-buildvcs=false', '-o', program, '.'], 'test/engine/etcd')
  const etcd = new EtcdProcess(program, folder)
  await forEachSeed(report, 'etcd', (seed) => {
    const expected = runScenario(seed, (options) => new EtcdEngine(etcd, options)).states
    for (const [step, state] of runScenario(seed, committed).states.entries())
      assert.deepEqual(state, expected[step])
  })
  etcd.close()
}

async function compareLz4(report: Report, folder: string): Promise<void> {
  const file = join(folder, 'lz4.wasm')
  await runTool(process.execPath, ['scripts/lz4.mjs', file], '.')
  const rebuilt = lz4DecoderOf(readFileSync(file))
  await forEachSeed(report, 'lz4', (seed) => {
    const random = new SeededRandom(seed)
    const content = Uint8Array.from(random.bytes(1 + (random.u32() % 50_000)), (byte) => byte & 3)
    // the package puts the size before the block
    const block = compressSync(Buffer.from(content)).subarray(4)
    assert.deepEqual(lz4BlockContent(block), content)
    for (let changes = 0; changes < 10; changes++) {
      assert.deepEqual(lz4BlockContent(block, rebuilt), lz4BlockContent(block), 'run node scripts/lz4.mjs')
      block[random.u32() % block.length] = random.u32()
    }
  })
}

async function compareHttp2(report: Report, folder: string): Promise<void> {
  const file = join(folder, 'http2.wasm')
  await runTool(process.execPath, ['scripts/http2.mjs', file], '.')
  await forEachSeed(report, 'http2', (seed) =>
    assert.equal(runSessions(seed, readFileSync(file)), runSessions(seed), 'run node scripts/http2.mjs'),
  )
}

async function forEachSeed(report: Report, part: string, check: (seed: number) => void): Promise<void> {
  const first = Number(values.seed)
  for (let seed = first; seed < first + Number(values.seeds); seed++)
    await report.check(`${part}, seed ${seed}`, () => check(seed))
}
