import type { Command } from 'commander'
import type { CliEnvironment, Login } from '../../admin/cli/environment.ts'
import type { ConnectSecurity } from '../dashboard/remote-settings.ts'
import { addClusterFlags, addHttpFlags, chosenTarget, type RemoteFlags } from './remote-flags.ts'

const DEFAULT_PORT = '8082'

interface Flags extends RemoteFlags {
  readonly readOnly?: boolean
  readonly schemasFile?: string
  readonly identityFile?: string
}

/**
 * Adds `ternmq dashboard`. Its code is loaded when it runs.
 * @param security reads the credentials of the environment, or else uses those of a context
 */
export function addDashboardCommand(
  program: Command,
  environment: CliEnvironment,
  security: (login: Login | undefined) => ConnectSecurity,
): void {
  const command = program
    .command('dashboard')
    .helpGroup('Servers:')
    .description('serve only the dashboard, for a RocketMQ or TernMQ cluster')
    .option('--read-only', 'refuse all changes')
    .option('--idle-minutes <minutes>', 'time without activity after which a user is logged out (default 30)')
    .option('--schemas-file <file>', 'names the schemas of Avro and Protobuf (default: TERNMQ_SCHEMAS_FILE)')
    .option('--identity-file <file>', "the brokers' identityFile, for logins at its identity provider")
    .option('--port <port>', `port of the dashboard (default ${DEFAULT_PORT}). 0: any free port`)
  addClusterFlags(command, program)
  addHttpFlags(command)
  command.action(async (own: Flags) => {
    const { login, namesrv } = await chosenTarget(environment, program, own)
    const settings = {
      http: { port: DEFAULT_PORT, ...own },
      namesrv,
      // Each person logs in, so the user of the context is left out.
      security: security({ tls: login?.tls }),
      schemasFile: own.schemasFile ?? environment.variables.TERNMQ_SCHEMAS_FILE ?? '',
      identityFile: own.identityFile ?? '',
      isReadOnly: own.readOnly === true,
    }
    const { serveDashboard } = await import('../dashboard/remote-code.ts')
    await serveDashboard(settings, environment.signal)
  })
}
