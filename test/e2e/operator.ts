import assert from 'node:assert/strict'
import { TestCli } from '../harness/test-cli.ts'

/** The command line, with commands as one text. */
export class Operator extends TestCli {
  async does(...commands: string[]): Promise<void> {
    for (const command of commands) await this.json(...command.split(' '))
  }

  /** Returns some fields of each row, joined by spaces. */
  async sees(command: string, ...fields: string[]): Promise<string[]> {
    const rows = [await this.rows<Readonly<Record<string, unknown>>>(...command.split(' '))].flat()
    return rows.map((row) => fields.map((field) => row[field]).join(' '))
  }

  async fails(command: string, reason: RegExp): Promise<void> {
    const { error, exitCode } = await this.run(...command.split(' '))
    assert.match(error, reason, command)
    assert.notEqual(exitCode, 0, command)
  }
}
