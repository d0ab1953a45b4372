// `npm run test:faults -- engine`: compares the bytes of the committed modules with new builds, and the
// behaviour of the Raft engine with that of etcd's (engine/README.md).
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { WasmEngine } from '#ternmq/replication/raft/engine/wasm-engine.ts'
import { type Report, runSuite } from '../harness/report.ts'
import { runTool } from '../harness/run-tool.ts'
import { EtcdEngine } from './etcd-engine.ts'
import { EtcdProcess } from './etcd-process.ts'
import { runScenario } from './scenario.ts'

const help = `npm run test:faults -- engine [options]
  --only PART           bytes: npm run engine -- --check; etcd: the Raft engine against etcd's
  --seed N              first seed (default 1)
  --seeds N             number of seeds (default 20)

Requires Go, the compilers of engine/README.md, and their registries.
`

const { values } = parseArgs({
  options: {
    only: { type: 'string' },
    seed: { type: 'string', default: '1' },
    seeds: { type: 'string', default: '20' },
    help: { type: 'boolean', default: false },
  },
})
const parts = { bytes: compareBytes, etcd: compareWithEtcd }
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

async function compareBytes(report: Report): Promise<void> {
  await report.check('new builds have the bytes of the committed modules', () =>
    runTool(process.execPath, ['scripts/engine.mjs', '--check'], '.'),
  )
}

async function compareWithEtcd(report: Report, folder: string): Promise<void> {
  const program = join(folder, 'etcd')
  await runTool('go', ['build', '-buildvcs=false', '-o', program, '.'], 'test/engine/etcd')
  const etcd = new EtcdProcess(program, folder)
  const first = Number(values.seed)
  for (let seed = first; seed < first + Number(values.seeds); seed++)
    await report.check(`etcd, seed ${seed}`, () => {
      const expected = runScenario(seed, (options) => new EtcdEngine(etcd, options))
      for (const [step, state] of runScenario(seed, (options) => new WasmEngine(options)).entries())
        assert.deepEqual(state, expected[step])
    })
  etcd.close()
}
