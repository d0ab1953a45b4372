import type { Command } from 'commander'
import type { CliEnvironment, Login } from '../../admin/cli/environment.ts'
import { flagOf } from '../../admin/option.ts'
import { MqError } from '../../base/errors.ts'
import type { ConnectSecurity, HttpFlags } from '../dashboard/remote-settings.ts'
import { addClusterFlags, addHttpFlags, chosenTarget, type RemoteFlags } from './remote-flags.ts'

interface Flags extends RemoteFlags {
  readonly allowChanges?: boolean
}

/**
 * Adds `ternmq mcp`. Its code is loaded when it runs.
 * @param security reads the credentials of the environment, or else uses those of a context
 */
export function addMcpCommand(
  program: Command,
  environment: CliEnvironment,
  security: (login: Login | undefined) => ConnectSecurity,
): void {
  const command = program
    .command('mcp')
    .helpGroup('Servers:')
    .description('serve tools to agents over the Model Context Protocol')
    .option('--allow-changes', 'add the tools that change the cluster, each with a preview')
  addClusterFlags(command, program)
  command
    .optionsGroup('HTTP, instead of standard input and output:')
    .option('--port <port>', 'serve Streamable HTTP at this port, path /mcp. 0: any free port')
  addHttpFlags(command)
  command.action(async (own: Flags) => {
    const { login, namesrv } = await chosenTarget(environment, program, own)
    const settings = {
      http: httpFlagsOf(own),
      namesrv,
      // Over HTTP each caller sends its own user.
      security: security(own.port === undefined ? login : { tls: login?.tls }),
      allowsChanges: own.allowChanges === true,
    }
    const { serveMcp } = await import('../mcp/mcp-code.ts')
    await serveMcp(settings, environment.signal)
  })
}

/**
 * Returns the HTTP flags, or undefined without `--port`.
 * @throws MqError invalidParameter for an HTTP flag without `--port`
 */
function httpFlagsOf({ allowChanges, context, namesrv, port, ...others }: Flags): HttpFlags | undefined {
  if (port !== undefined) return { ...others, port }
  const [name] = Object.keys(others)
  if (name === undefined) return undefined
  throw new MqError('invalidParameter', `--${flagOf(name)} is for HTTP. Add --port.`)
}
