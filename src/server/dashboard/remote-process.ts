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

/** A process that serves a cluster without being a part of it. */
export interface RemoteProcess {
  readonly host: Host
  readonly access: ClusterAccess
  /** Aborted when the process must end. */
  readonly signal: AbortSignal
  /**
   * Lends a client of a user.
   * @param isOwn whether the client is closed after the work
   */
  use<Result>(user: ClientUser, isOwn: boolean, work: (client: Client) => Promise<Result>): Promise<Result>
}

interface RemoteOptions extends ClusterSettings {
  /** The name for audit logs. */
  readonly via: string
  /** Ends the process, as SIGTERM does. */
  readonly interrupt: AbortSignal
}

function print(fields: object, text: string): void {
  const details = Object.keys(fields).length === 0 ? '' : ` ${JSON.stringify(fields)}`
  process.stderr.write(`ternmq: ${terminalMessage(text + details)}\n`)
}

/** Writes to standard error. Standard output has the messages of MCP, or the address of the server. */
const log: Logger = { ...SILENT_LOG, info: print, warn: print, error: print }

/** Runs `serve`, and closes its clients afterwards. */
export async function runRemote(
  { interrupt, namesrv, security, via }: RemoteOptions,
  serve: (remote: RemoteProcess) => Promise<void>,
): Promise<void> {
  const ending = new AbortController()
  process.once('SIGTERM', () => ending.abort())
  // the result of a call has its errors, so the log of the clients is off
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
