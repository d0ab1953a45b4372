// Flags that `ternmq dashboard` and `ternmq mcp` have in common.
import type { Command } from 'commander'
import { type Target, targetOf } from '../../admin/cli/contexts.ts'
import type { CliEnvironment } from '../../admin/cli/environment.ts'
import type { HttpFlags } from '../dashboard/remote-settings.ts'

export interface RemoteFlags extends Partial<HttpFlags> {
  readonly namesrv?: string
  readonly context?: string
}

/** Allows `--namesrv` and `--context` after the command's name too. */
export function addClusterFlags(command: Command, program: Command): void {
  for (const option of program.options)
    if (/^--(namesrv|context)$/.test(option.long ?? '')) command.addOption(option)
}

/** Returns the cluster that the flags select. A flag after the command's name overrides one before it. */
export function chosenTarget(
  environment: CliEnvironment,
  program: Command,
  own: RemoteFlags,
): Promise<Target> {
  const { namesrv, context } = { ...program.opts<RemoteFlags>(), ...own }
  return targetOf(environment, { namesrv, context })
}

/** Adds the flags of the HTTP listener, except `--port`. */
export function addHttpFlags(command: Command): void {
  command
    .option('--bind-address <address>', 'address to listen on (default 127.0.0.1)')
    .option(
      '--hosts <hosts>',
      'names by which clients reach this server, joined by commas. Others are refused',
    )
    .option(
      '--tls-server-cert-path <file>',
      'certificate with its chain, PEM. Logins from other machines need TLS',
    )
    .option('--tls-server-key-path <file>', 'private key of the certificate, PEM')
    .option('--tls-proxies <addresses>', 'proxies that provide TLS. Their X-Forwarded-For is used')
    .option('--insecure-open', 'let other machines use a cluster that has no users')
}
