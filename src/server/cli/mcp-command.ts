import type { Command } from 'commander'
import { namesrvOf } from '../../admin/cli/contexts.ts'
import type { CliEnvironment } from '../../admin/cli/environment.ts'
import type { Security } from '../mcp/mcp-settings.ts'

interface Flags {
  readonly namesrv?: string
  readonly context?: string
  readonly allowChanges?: boolean
}

/**
 * Adds `ternmq mcp`. Its code is loaded when it runs.
 * @param security reads the credentials of the environment
 */
export function addMcpCommand(program: Command, environment: CliEnvironment, security: () => Security): void {
  const command = program
    .command('mcp')
    .description('serve tools to agents over the Model Context Protocol')
    .option('--allow-changes', 'add the tools that change the cluster, each with a preview')
  for (const option of program.options)
    if (/^--(namesrv|context)$/.test(option.long ?? '')) command.addOption(option)
  command.action(async (own: Flags) => {
    const flags: Flags = { ...program.opts(), ...own }
    const namesrv = await namesrvOf(environment, { namesrv: flags.namesrv, context: flags.context })
    const { serveMcp } = await import('../mcp/mcp-code.ts')
    await serveMcp(
      { namesrv, security: security(), allowsChanges: flags.allowChanges === true },
      environment.signal,
    )
  })
}
