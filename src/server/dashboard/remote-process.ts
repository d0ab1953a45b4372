import { realHost } from '../../base/host/real/real-host.ts'
import type { Host, Logger } from '../../base/host.ts'
import { SILENT_LOG } from '../../base/silent-log.ts'
import { addressesOf } from '../../base/written/address.ts'
import { terminalMessage } from '../../base/written/terminal-text.ts'
import { clientTlsOf } from '../../client/connect.ts'
import type { Client } from '../../client/index.ts'
import { CallerClients, type ClientUser } from './caller-clients.ts'
import type { ClusterSettings } from './remote-settings.ts'
import type { ClusterAccess } from './worker-messages.ts'

/** A standalone `ternmq dashboard` or `ternmq mcp` process, which is only a client of the cluster. */
export interface RemoteProcess {
  readonly host: Host
  readonly access: ClusterAccess
  /** Aborted when the process must end. */
  readonly signal: AbortSignal
  /**
   * Runs `work` with a cluster client that acts as `user`.
   * @param isOwn whether the client is closed after the work
   */
  use<Result>(user: ClientUser, isOwn: boolean, work: (client: Client) => Promise<Result>): Promise<Result>
}

interface RemoteOptions extends ClusterSettings {
  /** The tool's name in audit logs: `dashboard` or `mcp`. */
  readonly via: string
  /** Ends the process, as SIGTERM does. */
  readonly interrupt: AbortSignal
}

function print(fields: object, text: string): void {
  const details = Object.keys(fields).length === 0 ? '' : ` ${JSON.stringify(fields)}`
  process.stderr.write(`ternmq: ${terminalMessage(text + details)}\n`)
}

/** Logs to standard error, because standard output carries MCP messages or the server's address. */
const log: Logger = { ...SILENT_LOG, info: print, warn: print, error: print }

/** Runs `serve` as a standalone dashboard or MCP process, and closes its cluster clients afterwards. */
export async function runRemote(
  { interrupt, namesrv, security, via }: RemoteOptions,
  serve: (remote: RemoteProcess) => Promise<void>,
): Promise<void> {
  const ending = new AbortController()
  process.once('SIGTERM', () => ending.abort())
  // Client logging is off, because each call's result already reports its errors.
  const clients = new CallerClients(realHost(SILENT_LOG))
  const access: ClusterAccess = {
    namesrv: addressesOf(namesrv),
    security: { client: security.tls ? clientTlsOf(security.tls) : undefined },
    origin: { via },
  }
  try {
    await serve({
      host: realHost(log),
      access,
      signal: AbortSignal.any([interrupt, ending.signal]),
      use: (caller, isOwn, work) => clients.use({ caller, access, isOwn }, work),
    })
  } finally {
    ending.abort()
    clients.close()
  }
}
