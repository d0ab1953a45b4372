import assert from 'node:assert/strict'
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'
import { checkLinks } from './links.mjs'

const START_MS_MAX = 60_000
const run = promisify(execFile)

/**
 * Does in a project what README describes: starts the server, sends a message from the command
 * line, runs the first program, and loads the dashboard. Checks the links of the docs, too.
 * @param cwd a folder that has the package
 */
export async function sendFirstMessage(cwd) {
  checkLinks(join(cwd, 'node_modules/ternmq'))
  const [, program] = /^```ts\n(.*?)^```$/ms.exec(readFileSync('README.md', 'utf8')) ?? []
  writeFileSync(join(cwd, 'first.mjs'), program)
  const ternmq = join(cwd, 'node_modules/.bin/ternmq')
  const ports = ['--namesrv-port', '0', '--listen-port', '0', '--http-port', '0']
  const server = spawn(ternmq, ['start', ...ports], { cwd, stdio: ['ignore', 'pipe', 'inherit'] })
  try {
    const { namesrv, dashboard } = await addressesOf(server)
    const env = { ...process.env, NODE_OPTIONS: '', NAMESRV_ADDR: namesrv }
    const sent = await run(ternmq, ['message', 'send', 'demo', 'hello'], { cwd, env })
    assert.match(sent.stdout, /SEND_OK/)
    const { stdout } = await run(process.execPath, ['first.mjs'], { cwd, env, timeout: START_MS_MAX })
    for (const body of ['one', 'two', 'three']) assert.match(stdout, new RegExp(`received ${body}`))
    await loadDashboard(dashboard)
  } finally {
    server.kill()
    if (server.exitCode === null) await once(server, 'exit')
  }
  assert.equal(server.exitCode, 0, 'exit code of the server after SIGTERM')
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

/** The addresses that the server logs when it is ready. */
async function addressesOf(server) {
  const timer = setTimeout(() => server.kill(), START_MS_MAX)
  try {
    for await (const line of createInterface({ input: server.stdout })) {
      const found = /NAMESRV_ADDR=([\d.:]+\d)/.exec(line)?.[1]
      if (found) {
        server.stdout.resume()
        return { namesrv: found, dashboard: JSON.parse(line).dashboard }
      }
    }
  } finally {
    clearTimeout(timer)
  }
  throw new Error('the server ended before it was ready')
}
