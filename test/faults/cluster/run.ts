// `npm run test:faults -- cluster`: Raft groups of real processes under faults (../README.md).
//
// The program builds the clients, and then starts itself again with `--inside`, in namespaces of its own: its
// network, mounts and processes end with it, also after a kill.
import { spawn } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { messageOf } from '#ternmq/base/errors.ts'
import { Lab } from '../lab.ts'
import { DISK_NEEDS } from '../small-disk.ts'
import { missingOf } from '../tool.ts'
import { buildChecker } from './checker.ts'
import { interop } from './interop.ts'
import { Network } from './network.ts'
import { scenarios } from './scenarios.ts'

const help = `npm run test:faults -- cluster [options]
  --changes N   changes of the leader in the scenario faults. Default: 200
  --short       most faults once, and no scenario with a *
  --only a,b    run only these scenarios
  --seed TEXT   determines the order of the faults
  --keep        keep stores and logs also if all checks pass

${scenarios.map(({ about, isLong, name }) => `  ${name.padEnd(12)}${isLong ? '*' : ' '} ${about}`).join('\n')}
`

const { values } = parseArgs({
  options: {
    changes: { type: 'string', default: '200' },
    short: { type: 'boolean', default: false },
    only: { type: 'string' },
    seed: { type: 'string', default: String(randomInt(1_000_000_000)) },
    keep: { type: 'boolean', default: false },
    inside: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})
const known = scenarios.map(({ name }) => name)
const names = values.only?.split(',')
const unknown = names?.find((name) => !known.includes(name))

if (values.help) process.stdout.write(help)
else if (unknown !== undefined)
  refuse(`--only: there is no scenario ${unknown}. Scenarios: ${known.join(', ')}`)
else if (!/^[1-9]\d*$/.test(values.changes)) refuse('--changes must be a number, at least 1')
else if (values.inside) process.exit(await runScenarios())
else {
  process.exitCode = await buildAndEnter().catch((error) => {
    print(`not ok cluster: ${messageOf(error)}\n0 passed, 1 failed`)
    return 1
  })
}

function print(line: string): void {
  process.stdout.write(`${line}\n`)
}

function refuse(reason: string): void {
  process.stderr.write(`${reason}\n`)
  process.exitCode = 2
}

async function buildAndEnter(): Promise<number> {
  const missing = missingOf([...DISK_NEEDS, 'fallocate', 'unshare', 'nsenter', 'ip'])
  if (missing.length > 0) throw new Error(`missing ${missing.join(', ')}`)
  await interop.checkTools()
  const logDir = mkdtempSync(join(tmpdir(), 'ternmq-build-'))
  await Promise.all([interop.buildJava(logDir), interop.buildGo(logDir), buildChecker(logDir)])
  rmSync(logDir, { recursive: true })
  const apart = ['--net', '--pid', '--fork', '--mount-proc', '--kill-child']
  const program = [process.execPath, fileURLToPath(import.meta.url), ...process.argv.slice(2), '--inside']
  const child = spawn('unshare', [...apart, ...program], { stdio: 'inherit' })
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => child.kill('SIGKILL'))
  const [code] = await once(child, 'exit')
  return code ?? 130
}

async function runScenarios(): Promise<number> {
  // elsewhere, the test would change the network of the machine
  if (process.pid !== 1) throw new Error('--inside is for the program itself')
  const lab = new Lab({ cycles: undefined, isKept: true, print })
  const { keep, seed, short } = values
  const changeCount = short ? undefined : Number(values.changes)
  const plan = { network: new Network(lab.cleanup), seed, changeCount, print }
  print(`seed ${seed}, stores and logs: ${lab.dir}`)
  for (const { isLong, name, run } of scenarios) {
    if (names ? !names.includes(name) : short && isLong) continue
    await lab.run(name, () => run(lab, plan))
    for (const failure of await lab.cleanup.all()) process.stderr.write(`cleanup failed: ${failure}\n`)
  }
  const { dir, failedCount, passedCount } = lab
  if (failedCount === 0 && !keep) rmSync(dir, { recursive: true, force: true })
  print(`${passedCount} passed, ${failedCount} failed`)
  return failedCount > 0 ? 1 : 0
}
