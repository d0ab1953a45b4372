import { type Call, optionTextsOf } from '../admin/calls/call.ts'
import type { CallResult } from '../admin/calls/call-verb.ts'
import type { Row } from '../admin/verb.ts'
import { MqError } from '../base/errors.ts'
import type { Clock } from '../base/host.ts'
import type { Tool } from './tools.ts'

/** The arguments of an MCP tool call, as strings. */
interface Arguments {
  /** The arguments that are passed on to the command. */
  readonly given: Readonly<Record<string, string>>
  /** The arguments that the tool handles itself (`Tool.ownOptions`). */
  readonly own: Readonly<Record<string, string>>
}

/** One call of a tool. */
export interface ToolCall extends Arguments {
  readonly tool: Tool
  readonly user: string | undefined
  readonly clock: Clock
  /**
   * Runs a command with the user's permissions.
   * @param onRow receives the rows that the command prints while it runs
   */
  run(call: Call, onRow?: (row: Row) => void): Promise<CallResult>
}

/**
 * Converts a tool call's arguments to strings.
 * @throws MqError invalidParameter for an unknown or missing argument, a list or an object
 */
export function argumentsOf(tool: Tool, values: Readonly<Record<string, unknown>>): Arguments {
  const texts = Object.entries(optionTextsOf({ words: tool.name, options: tool.options }, values))
  const isOwn = ([name]: readonly [string, string]): boolean => name in tool.ownOptions
  const given = Object.fromEntries(texts.filter((entry) => !isOwn(entry)))
  const { changesWith } = tool.offer
  if (changesWith !== undefined && !(changesWith in given))
    throw new MqError('invalidParameter', `Missing ${changesWith}: ${tool.options[changesWith]?.about}`)
  return { given, own: Object.fromEntries(texts.filter(isOwn)) }
}
