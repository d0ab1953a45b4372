import { describeMachine, givenOptions, machineLine } from './machine.ts'
import { newResultFile } from './paths.ts'
import { appendRecord } from './records.ts'
import { logProgress } from './report.ts'

/**
 * Creates a result file whose first record has the machine and the command, and prints its path.
 * @param name of the bench, such as `raw`; part of the file's name
 */
export function beginResults(name: string): string {
  const file = newResultFile(name)
  const machine = describeMachine(`npm run bench -- ${name} ${givenOptions()}`)
  appendRecord(file, machine)
  logProgress(`${machineLine(machine)}\nwriting results to ${file}`)
  return file
}
