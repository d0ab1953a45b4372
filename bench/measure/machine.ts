import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { cpus, loadavg, release, totalmem } from 'node:os'
import { join } from 'node:path'
import { shellWord } from '#ternmq/base/written/shell-word.ts'
import { projectDir } from './paths.ts'
import type { Recorded } from './records.ts'
import { uncommittedFiles } from './source-tree.ts'

/** Follows the commit if the measured code differs from it. */
export const UNCOMMITTED = '-dirty'

/** Facts about the machine and the programs that are needed to interpret a figure. */
export interface Machine extends Recorded {
  readonly record: 'machine'
  readonly at: string
  readonly cores: number
  readonly cpu: string
  readonly memoryGiB: number
  readonly kernel: string
  /** Load average over one minute at the start of the run. */
  readonly load: number
  readonly node: string
  readonly java: string
  readonly ternmq: string
  /** The command line without the interpreter. */
  readonly command: string
}

export function isMachine(record: Recorded): record is Machine {
  return record.record === 'machine'
}

/** Describes the current state of this machine. */
export function describeMachine(command: string): Machine {
  return {
    record: 'machine',
    at: new Date().toISOString(),
    cores: cpus().length,
    cpu: cpus()[0]?.model ?? 'unknown',
    memoryGiB: Math.round(totalmem() / 2 ** 30),
    kernel: release(),
    load: loadavg()[0] ?? Number.NaN,
    node: process.version,
    java: firstLine('java', ['-version']) ?? 'no java',
    ternmq: ternmqVersion(),
    command,
  }
}

/** One-line description for reports. */
export function machineLine(machine: Machine): string {
  const { at, cores, cpu, memoryGiB, kernel, load, node, java, ternmq } = machine
  return (
    `${at.slice(0, 16).replace('T', ' ')} UTC, ${cores} cores (${cpu}), ${memoryGiB} GiB, Linux ${kernel}, ` +
    `load ${load.toFixed(2)} at the start, Node ${node}, ${java}, TernMQ ${ternmq}`
  )
}

function ternmqVersion(): string {
  const parsed: unknown = JSON.parse(readFileSync(join(projectDir, 'package.json'), 'utf8'))
  const version =
    typeof parsed === 'object' && parsed !== null && 'version' in parsed ? String(parsed.version) : '?'
  const commit = firstLine('git', ['-C', projectDir, 'rev-parse', '--short', 'HEAD'])
  if (commit === undefined) return version
  return `${version} (${commit}${uncommittedFiles().length > 0 ? UNCOMMITTED : ''})`
}

/** First line that a program prints. Undefined if it cannot be run. */
function firstLine(program: string, argv: readonly string[]): string | undefined {
  try {
    const output = execFileSync('sh', ['-c', 'exec "$0" "$@" 2>&1', program, ...argv], { encoding: 'utf8' })
    return output.split('\n')[0]?.trim()
  } catch {
    return undefined // not installed, or not a git checkout
  }
}

/** The options of this bench, as a shell needs them. */
export function givenOptions(): string {
  return process.argv.slice(2).map(shellWord).join(' ')
}
