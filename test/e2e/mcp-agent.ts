import assert from 'node:assert/strict'
import { Client, type ClientOptions, type Transport } from '@modelcontextprotocol/client'
import { StdioClientTransport } from '@modelcontextprotocol/client/stdio'
import { MAIN } from '../harness/server-process.ts'
import type { TestEnd } from '../harness/test-end.ts'

export type Fields = Readonly<Record<string, unknown>>

/** The result of a tool. */
export interface ToolResult extends Fields {
  readonly rows: readonly Fields[]
  readonly record: Fields
}

/** The official client of the Model Context Protocol. */
export class Agent {
  readonly client: Client
  /** What the client could not read, such as other text on standard output. */
  readonly errors: Error[] = []

  constructor(options: ClientOptions = {}) {
    this.client = new Client({ name: 'test', version: '1' }, options)
    this.client.onerror = (error) => this.errors.push(error)
  }

  async connect(t: TestEnd, transport: Transport): Promise<this> {
    t.after(() => this.client.close())
    await this.client.connect(transport)
    return this
  }

  /** Starts `ternmq mcp` as a process. */
  start(t: TestEnd, words: readonly string[], env: Readonly<Record<string, string>> = {}): Promise<this> {
    return this.connect(
      t,
      new StdioClientTransport({ command: process.execPath, args: [MAIN, ...words], env }),
    )
  }

  /** Calls a tool that must succeed. */
  async call(name: string, values: Fields = {}): Promise<ToolResult> {
    const { content, isError, structuredContent } = await this.client.callTool({ name, arguments: values })
    assert.ok(!isError, JSON.stringify(content))
    assert.deepEqual(content, [{ type: 'text', text: JSON.stringify(structuredContent) }])
    return structuredContent as ToolResult
  }

  /** Calls a tool that must fail. @returns its text */
  async refusal(name: string, values: Fields = {}): Promise<string> {
    const { content, isError } = await this.client.callTool({ name, arguments: values })
    assert.ok(isError, JSON.stringify(content))
    return content.map((part) => (part.type === 'text' ? part.text : '')).join('')
  }

  /** Makes a change after its preview. */
  async change(name: string, values: Fields): Promise<ToolResult> {
    const { previewToken } = await this.call(name, values)
    return this.call(name, { ...values, previewToken })
  }
}
