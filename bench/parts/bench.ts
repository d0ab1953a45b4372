import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { Ending, type TestEnd } from '../../test/harness/test-end.ts'
import { benchDir } from '../measure/paths.ts'
import { memoryMiB } from '../measure/process-stats.ts'
import { measureAndReport, reportOptions } from '../measure/recorded-report.ts'
import { appendRecord } from '../measure/records.ts'
import { logProgress } from '../measure/report.ts'
import { beginResults } from '../measure/result-file.ts'
import { baseNameOf } from '../peer/server-name.ts'
import { runProgram } from '../peer/server-processes.ts'
import { type Figure, figuresReport } from './figures.ts'

const QUICK_DIVISOR = 10

/** What each part of a bench gets. */
export interface Bench<Label extends string = string> {
  readonly labels: readonly Label[]
  readonly runs: number
  readonly storeParent: string
  /** Folder of a built checkout, which is the peer `other`. */
  readonly otherCheckout: string | undefined
  /** Reduces a count or a duration with `--quick`. */
  scaled(full: number): number
  note(label: Label, figure: string, value: number, goal?: string): void
}

/** A bench that consists of parts. It can have a Go program in the folder `NAME/load`. */
interface Plan<Peer extends string> {
  readonly name: string
  /** Their titles by their labels. TernMQ on another Node.js runs only if `--servers` names it. */
  readonly peers: Readonly<Record<Peer, string>>
  readonly parts: Readonly<Record<string, (bench: Bench<NoInfer<Peer> | 'ternmq'>) => Promise<void>>>
}

/** Runs the parts that the command line chooses, and reports their figures. */
export async function runParts<Peer extends string>({ name, parts, peers }: Plan<Peer>): Promise<void> {
  const servers = { ternmq: '', ...peers }
  const { values: options } = parseArgs({
    options: {
      only: { type: 'string', default: Object.keys(parts).join() },
      servers: { type: 'string', default: usualOf(servers) },
      section: { type: 'string', default: name },
      other: { type: 'string' },
      runs: { type: 'string' },
      quick: { type: 'boolean', default: false },
      'store-dir': { type: 'string', default: tmpdir() },
      ...reportOptions,
    },
  })
  const measure = async (): Promise<string> => {
    const only = chosen('only', options.only, parts)
    const labels = chosen<Peer | 'ternmq'>('servers', options.servers, servers)
    if (options.other !== undefined && !('other' in peers))
      throw new RangeError(`--other is not an option of the bench ${name}`)
    buildLoad(name)
    const file = beginResults(name)
    for (const part of only)
      await parts[part]?.({
        labels,
        runs: Number(options.runs ?? (options.quick ? 1 : 3)),
        storeParent: options['store-dir'],
        otherCheckout: options.other,
        scaled: (full) => (options.quick ? full / QUICK_DIVISOR : full),
        note(label, figure, value, goal = '') {
          const result: Figure = { record: name, label, figure, value, goal }
          appendRecord(file, result)
          logProgress(`${label} ${figure}: ${value.toFixed(2)}`)
        },
      })
    return file
  }
  if (options.help) process.stdout.write(helpOf(name, parts, servers))
  else
    await runProgram(async () => {
      await measureAndReport(options, {
        section: options.section,
        measure,
        isResult: (result): result is Figure => result.record === name,
        report: (machines, results) => figuresReport(peers, machines, results),
      })
    })
}

export function loadProgram(name: string): string {
  return join(benchDir, `gen/bin/${name}-load`)
}

/** Runs `work`, then ends the servers that it has started, and deletes their stores. */
export async function withServers(work: (t: TestEnd) => Promise<void>): Promise<void> {
  const ending = new Ending()
  try {
    await work(ending)
  } finally {
    await ending.run()
  }
}

export function rssMiB(server: { pids(): number[] }): number {
  return memoryMiB(server.pids(), 'VmRSS')
}

function buildLoad(name: string): void {
  const cwd = join(benchDir, name, 'load')
  if (!existsSync(cwd)) return
  execFileSync('go', ['build', '-buildvcs=false', '-o', loadProgram(name), '.'], {
    cwd,
    stdio: ['ignore', 2, 2],
  })
}

function usualOf(servers: object): string {
  return Object.keys(servers)
    .filter((label) => label === baseNameOf(label))
    .join()
}

function helpOf(name: string, parts: object, servers: object): string {
  const other = 'other' in servers ? '\n  --other DIR        a built checkout to compare with' : ''
  return `npm run bench -- ${name} [options]
  --only a,b         default: ${Object.keys(parts)}
  --servers a,b      for the parts that compare: ${Object.keys(servers)} (default: ${usualOf(servers)})${other}
  --runs 3           windows, fresh servers or restarts
  --quick            one run with a tenth of the sizes: a trial, not a measurement
  --store-dir DIR    folder on the disk to use (default: the folder for temporary files)
  --write FILE       writes the report between <!-- bench:${name} --> and <!-- /bench:${name} -->
  --section NAME     another name for these markers
  --from FILE        reports earlier results without measuring (may be repeated)
`
}

function chosen<Name extends string>(option: string, given: string, known: object): Name[] {
  const names = given.split(',')
  if (names.every((name): name is Name => Object.hasOwn(known, name))) return names
  throw new RangeError(`--${option} must be some of ${Object.keys(known)}, got ${given}`)
}
