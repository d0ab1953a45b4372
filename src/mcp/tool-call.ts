import { type Call, textsOf } from '../admin/calls/call.ts'
import type { CallResult } from '../admin/calls/call-verb.ts'
import type { Row } from '../admin/verb.ts'
import { MqError } from '../base/errors.ts'
import type { Clock } from '../base/host.ts'
import type { Tool } from './tools.ts'

/** Texts of the arguments of a call. */
interface Arguments {
  /** Options for the verb. */
  readonly given: Readonly<Record<string, string>>
  /** Values of `Tool.ownOptions`. */
  readonly own: Readonly<Record<string, string>>
}

/** One call of a tool. */
export interface ToolCall extends Arguments {
  readonly tool: Tool
  readonly user: string | undefined
  readonly clock: Clock
  /**
   * Runs a verb with the rights of the user.
   * @param onRow takes the rows that the verb prints while it runs
   */
  run(call: Call, onRow?: (row: Row) => void): Promise<CallResult>
}

/** @throws MqError invalidParameter for an argument that the tool does not have or lacks, or a list or an object */
export function argumentsOf(tool: Tool, values: Readonly<Record<string, unknown>>): Arguments {
  const texts = Object.entries(textsOf({ words: tool.name, options: tool.options }, values))
  const isOwn = ([name]: readonly [string, string]): boolean => name in tool.ownOptions
  const given = Object.fromEntries(texts.filter((entry) => !isOwn(entry)))
  const { changesWith } = tool.offer
  if (changesWith !== undefined && !(changesWith in given))
    throw new MqError('invalidParameter', `Missing ${changesWith}: ${tool.options[changesWith]?.about}`)
  return { given, own: Object.fromEntries(texts.filter(isOwn)) }
}
