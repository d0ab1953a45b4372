import { type CallToolResult, McpServer, type ServerContext } from '@modelcontextprotocol/server'
import type { Call } from '../admin/calls/call.ts'
import { type CallEvent, callVerb } from '../admin/calls/call-verb.ts'
import type { ApiVerb } from '../admin/calls/offers.ts'
import type { FailedVerb } from '../admin/cli/error-text.ts'
import type { Row, VerbContext } from '../admin/verb.ts'
import { messageOf } from '../base/errors.ts'
import type { Endpoint, Host } from '../base/host.ts'
import type { Client } from '../client/index.ts'
import type { Dialect } from '../protocol/model/dialect.ts'
import { runChange } from './change-tool.ts'
import { Previews } from './previews.ts'
import { runRead } from './read-tool.ts'
import { argumentsOf, type ToolCall } from './tool-call.ts'
import { definitionOf, instructionsOf } from './tool-definition.ts'
import { cutText } from './tool-row.ts'
import { type Tool, toolsOf } from './tools.ts'

const ERROR_CHARACTERS_MAX = 2000
const PROGRESS_INTERVAL_MS = 500

/** The caller of the MCP tools. All requests to the cluster run with this user's permissions. */
export interface Caller {
  readonly user: string | undefined
  /** Aborted when the caller's connection has closed. */
  readonly signal: AbortSignal
  /**
   * Runs `work` with a cluster client that has the user's credentials.
   * @throws ClientError if the cluster is unreachable
   */
  use<Result>(call: Pick<Call, 'isChange'>, work: (client: Client) => Promise<Result>): Promise<Result>
  /** Formats an error, with only the hints that this caller can follow. */
  errorText(error: unknown, failed: FailedVerb): string
}

export interface ToolServerParts {
  readonly host: Pick<Host, 'clock' | 'random' | 'log'>
  readonly version: string
  readonly allowsChanges: boolean
  readonly dialects: readonly Dialect[]
  readonly offers: readonly ApiVerb[]
  readonly modules: VerbContext['modules']
  /** Tests whether an endpoint is reachable, like `VerbContext.reach`. */
  readonly reach: (to: Endpoint, greeting?: Buffer) => Promise<void>
}

/** Holds the MCP tools of a process, and creates the SDK server that each connection or HTTP request needs. */
export class ToolServer {
  readonly #parts: ToolServerParts
  readonly #previews: Previews
  readonly #tools: readonly Tool[]

  constructor(parts: ToolServerParts) {
    this.#parts = parts
    this.#previews = new Previews(parts.host)
    this.#tools = toolsOf(parts.offers, parts)
  }

  serverFor(caller: Caller): McpServer {
    const server = new McpServer(
      { name: 'ternmq', title: 'TernMQ', version: this.#parts.version },
      { instructions: instructionsOf(this.#parts), capabilities: { tools: { listChanged: false } } },
    )
    for (const tool of this.#tools)
      server.registerTool(tool.name, definitionOf(tool), (values, { mcpReq }) =>
        this.#call(tool, values, { caller, request: mcpReq }),
      )
    return server
  }

  async #call(
    tool: Tool,
    values: Readonly<Record<string, unknown>>,
    asking: ToolRequest,
  ): Promise<CallToolResult> {
    let given: ToolCall['given'] = {}
    try {
      const texts = argumentsOf(tool, values)
      given = texts.given
      const { user } = asking.caller
      const call: ToolCall = {
        ...texts,
        tool,
        user,
        clock: this.#parts.host.clock,
        run: this.#createCommandRunner(asking),
      }
      const result = tool.offer.changes ? await runChange(call, this.#previews) : await runRead(call)
      // Only a failed change is a tool error. A read-only check that finds problems has succeeded.
      const isError = tool.offer.changes && result.failure !== undefined
      return { content: [{ type: 'text', text: JSON.stringify(result) }], structuredContent: result, isError }
    } catch (error) {
      const text = cutText(
        asking.caller.errorText(error, { verb: tool.offer.verb, given }),
        ERROR_CHARACTERS_MAX,
      )
      return { content: [{ type: 'text', text }], isError: true }
    }
  }

  #createCommandRunner({ caller, request }: ToolRequest): ToolCall['run'] {
    const { dialects, host, modules, reach } = this.#parts
    const signal = AbortSignal.any([request.signal, caller.signal])
    return (call, onRow) => {
      const context = { user: caller.user, clock: host.clock, signal, reach, dialects, modules }
      const onEvent = onRow && this.#createEventListener(request, onRow)
      return caller.use(call, (client) => callVerb(call, { ...context, client, onEvent }))
    }
  }

  /** Returns an event listener that forwards rows to `onRow`, and reports progress if the client asked for it. */
  #createEventListener(
    request: ToolRequest['request'],
    onRow: (row: Row) => void,
  ): (event: CallEvent) => void {
    const { clock, log } = this.#parts.host
    const progressToken = request._meta?.progressToken
    let last = { done: -1, monoMs: Number.NEGATIVE_INFINITY }
    return (event) => {
      if (event.type === 'row') onRow(event.row)
      if (event.type !== 'progress' || progressToken === undefined) return
      const { about, done, total } = event
      // MCP requires progress values to increase.
      if (done <= last.done || clock.monoMs() - last.monoMs < PROGRESS_INTERVAL_MS) return
      last = { done, monoMs: clock.monoMs() }
      request
        .notify({
          method: 'notifications/progress',
          params: { progressToken, progress: done, total, message: about },
        })
        .catch((error: unknown) => log.debug({ error: messageOf(error) }, 'could not report progress'))
    }
  }
}

interface ToolRequest {
  readonly caller: Caller
  readonly request: ServerContext['mcpReq']
}
