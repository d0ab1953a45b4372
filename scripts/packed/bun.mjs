import assert from 'node:assert/strict'
import { FREE_PORTS } from '#ternmq/test/harness/server-process.ts'
import { INSTALLED_MAIN, runFirstProgram, startInstalled } from './first-message.mjs'
import { checkOneCopy } from './loaders.mjs'
import { runIn } from './run.mjs'

/** Under Bun the client works, and the server and the test broker refuse to start. */
export async function checkBun({ cwd, t }) {
  const { namesrv } = await startInstalled(t, cwd)
  await runFirstProgram(cwd, 'bun', namesrv)
  await checkOneCopy(cwd, 'bun', ['ternmq', 'ternmq/client'])
  const refusal = { code: 1, stderr: /cannot run under Bun \d.*Start the server with Node\.js/ }
  await assert.rejects(runIn(cwd, ['bun', INSTALLED_MAIN, 'start', ...FREE_PORTS]), refusal)
  const testBroker = "await (await import('ternmq/testing')).createTestBroker()"
  await assert.rejects(runIn(cwd, ['bun', '--eval', testBroker]), refusal)
}
