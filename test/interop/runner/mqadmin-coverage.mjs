// Compares the sub-commands that a version of mqadmin has with those that the suites run.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { mqadminSteps } from './check-names.mjs'
import { projectDir } from './places.mjs'

/** Sub-commands of 4.9.8 that 5.5.0 no longer has, and that TernMQ refuses (docs/operations/security.md). */
const REFUSED_OLD = ['updateGlobalWhiteAddr']

/**
 * @param help the lines that mqadmin prints without arguments
 * @param folders those with the transcripts of this version
 * @returns a line for each sub-command that is neither run successfully nor documented as unsupported
 */
export function uncovered(help, folders) {
  const commands = help.flatMap((line) => /^(?!The |See )([a-z]\w+) \S/.exec(line)?.[1] ?? [])
  if (commands.length === 0) return [`mqadmin has listed no sub-commands: ${help[0]}`]
  const manual = readFileSync(join(projectDir, 'docs/reference/compatibility.md'), 'utf8')
  const steps = folders.flatMap(mqadminSteps)
  // the suite interrupts endless ones, which they report as a failure
  const works = ({ rocketmq, ternmq = rocketmq }) =>
    ternmq.some((line) => line.includes('InterruptedException')) ||
    !ternmq.some((line) => /SubCommandException|not supported/.test(line))
  return commands
    .filter((name) => !REFUSED_OLD.includes(name) && !manual.includes(`\n| ${name} | no:`))
    .filter((name) => !steps.some((step) => step.words[0] === name && works(step)))
    .map((name) => `${name} succeeds in no transcript, and is not listed as unsupported`)
}
