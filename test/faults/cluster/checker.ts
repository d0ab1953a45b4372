import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { Lab } from '../lab.ts'
import { interop } from './interop.ts'
import { countsOf, type Operation } from './operations.ts'

const SOURCE = join(interop.projectDir, 'test/faults/cluster/checker')
const PROGRAM = join(SOURCE, 'target/checker')

export function buildChecker(logDir: string): Promise<void> {
  return interop.buildGo(logDir, SOURCE, PROGRAM)
}

/** @returns Porcupine's verdicts, one per object: `Ok|Illegal|Unknown MODEL KEY` */
export async function verdictsOf(lab: Lab, operations: readonly Operation[]): Promise<string[]> {
  const path = join(lab.newDir('history'), 'operations')
  writeFileSync(path, operations.map((each) => `${JSON.stringify(each)}\n`).join(''))
  const { stdout } = await promisify(execFile)(PROGRAM, [path])
  return stdout.trim().split('\n').sort()
}

/**
 * @returns figures
 * @throws Error unless the history is linearizable
 */
export async function assertLinearizable(lab: Lab, operations: readonly Operation[]): Promise<string> {
  const others = (await verdictsOf(lab, operations)).filter((line) => !line.startsWith('Ok '))
  if (others.length > 0) throw new Error(`Porcupine: ${others.join('; ')}`)
  const counts = [...countsOf(operations)].map((entry) => entry.join(' ')).sort()
  const unknown = operations.filter(({ returnUs }) => returnUs === undefined)
  return `${operations.length} operations, ${unknown.length} of them without a result (${counts.join(', ')})`
}
