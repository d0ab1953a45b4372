import assert from 'node:assert/strict'
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import type { ServerProcess } from '../harness/server-process.ts'

/** Checks that a program ends with this error, and changes no file of the store. */
export async function expectRefusal(dir: string, reason: RegExp, spawn: () => ServerProcess): Promise<void> {
  const files = (): unknown[] =>
    readdirSync(dir, { recursive: true, encoding: 'utf8' }).map((name) => {
      const { mtimeMs, size } = statSync(join(dir, name))
      return [name, size, mtimeMs]
    })
  const before = files()
  const server = spawn()
  const { code } = await server.reached(() => server.exit, 'its refusal')
  assert.match(server.stderr, reason)
  assert.equal(code, 1)
  assert.deepEqual(files(), before)
}
