import assert from 'node:assert/strict'
import { copyFileSync } from 'node:fs'
import { join } from 'node:path'
import { BrokerProcess } from '#ternmq/test/harness/broker-process.ts'
import { within } from '#ternmq/test/harness/within.ts'
import { checkLinks } from './links.mjs'
import { runIn } from './run.mjs'

export const INSTALLED_MAIN = 'node_modules/ternmq/dist/program/main.js'

const DASHBOARD_MS_MAX = 120_000

/**
 * Does in a project what the first pages of the manual describe: starts the server, sends a message from the command
 * line, runs the first program, and loads the dashboard. Checks the links of the docs, too.
 */
export async function sendFirstMessage({ cwd, t }) {
  checkLinks(join(cwd, 'node_modules/ternmq'))
  const server = await startInstalled(t, cwd)
  const variables = { NAMESRV_ADDR: server.namesrv }
  assert.match(await runIn(cwd, ['ternmq', 'message', 'send', 'demo', 'hello'], variables), /SEND_OK/)
  await runFirstProgram(cwd, 'node', server.namesrv)
  const { dashboard } = await server.process.logged('ready')
  await within(DASHBOARD_MS_MAX, loadDashboard(dashboard), () => `the dashboard at ${dashboard}`)
  await server.stop()
}

/** Starts the server that a project has installed. */
export function startInstalled(t, cwd) {
  return BrokerProcess.start(t, { cwd, main: join(cwd, INSTALLED_MAIN) })
}

/** Runs the first example, which is plain JavaScript. */
export async function runFirstProgram(cwd, runtime, namesrv) {
  copyFileSync('examples/01-quick-start/main.ts', join(cwd, 'first.mjs'))
  const output = await runIn(cwd, [runtime, 'first.mjs'], { NAMESRV_ADDR: namesrv })
  for (const body of ['one', 'two', 'three']) assert.match(output, new RegExp(`received ${body}`))
}

async function loadDashboard(url) {
  const textAt = async (path) => {
    const response = await fetch(new URL(path, url))
    assert.equal(response.status, 200, path)
    return response.text()
  }
  const [, script] = /<script .*?src="(.+?)"/.exec(await textAt('/')) ?? []
  assert.match(await textAt(script), /Reset offsets/)
  assert.match(await textAt('/api/v1/topic/summary'), /"quick-start"/)
}
