import type { Command } from 'commander'
import type { CliEnvironment } from '../../admin/cli/environment.ts'
import { MqError } from '../../base/errors.ts'

const MINUTES_MAX = 24 * 60

/** Adds `ternmq demo`. Its code is loaded when it runs. */
export function addDemoCommand(program: Command, { signal, write }: CliEnvironment): void {
  program
    .command('demo')
    .helpGroup('Servers:')
    .description('start a temporary broker with the traffic of a small shop')
    .option('--minutes <minutes>', 'time after which the demo ends', '30')
    .action(async (flags: { readonly minutes: string }) => {
      const minutes = Number(flags.minutes)
      if (!(minutes > 0 && minutes <= MINUTES_MAX))
        throw new MqError(
          'invalidParameter',
          `--minutes must be a number above 0, and at most ${MINUTES_MAX}`,
        )
      await (await import('../demo/demo-code.ts')).runDemo({ minutes, signal, write })
    })
}
