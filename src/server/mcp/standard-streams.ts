import { serveStdio } from '@modelcontextprotocol/server/stdio'
import { errorText, type FailedVerb } from '../../admin/cli/error-text.ts'
import type { Logger } from '../../base/host.ts'
import { connectAs } from '../../client/connect.ts'
import type { Client } from '../../client/index.ts'
import type { Caller, ToolServer } from '../../mcp/tool-server.ts'
import type { McpSettings } from './mcp-settings.ts'

/** Serves the program that has started this process, until it closes standard input. */
export async function serveStandardStreams(
  tools: ToolServer,
  settings: McpSettings,
  { log, signal }: { readonly log: Logger; readonly signal: AbortSignal },
): Promise<void> {
  if (process.stdin.isTTY)
    process.stderr.write(
      'Waiting for an MCP client on standard input. Let your agent start this command, or add --port. Ctrl+C stops it.\n',
    )
  const caller = new OwnUser(settings)
  const server = serveStdio(() => tools.serverFor(caller), {
    onerror: ({ message }) =>
      log.warn({ error: message.slice(0, 200) }, 'could not handle a message of the client'),
  })
  await new Promise((resolve) => {
    // the SDK pauses the input when it gives up, as after a message that is too large
    for (const event of ['end', 'close', 'pause']) process.stdin.once(event, resolve)
    signal.addEventListener('abort', resolve)
  })
  await server.close()
  process.stdin.destroy()
  await caller.close()
}

/** The user of the environment, as for other commands. It connects at the first call: the cluster may start later. */
class OwnUser implements Caller {
  readonly user: string | undefined
  readonly #settings: McpSettings
  #client: Promise<Client> | undefined

  constructor(settings: McpSettings) {
    this.#settings = settings
    this.user = settings.security.accessKey
  }

  client(): Promise<Client> {
    const { namesrv, security } = this.#settings
    this.#client ??= connectAs(
      { via: 'mcp' },
      { namesrv, instanceName: `ternmq-mcp-${process.pid}`, ...security },
    ).catch((error) => {
      this.#client = undefined
      throw error
    })
    return this.#client
  }

  errorText(error: unknown, failed: FailedVerb): string {
    const { namesrv, security } = this.#settings
    return errorText(error, { ...failed, namesrv, hasTls: Boolean(security.tls) })
  }

  async close(): Promise<void> {
    const [connected] = await Promise.allSettled([this.#client])
    if (connected.status === 'fulfilled') await connected.value?.close()
  }
}
