// Tests `ternmq mcp` with the official Python SDK and the MCP Inspector (src/mcp/README.md).
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { startScene } from '#ternmq/test/browser/scene.ts'
import { runSuite } from '#ternmq/test/harness/report.ts'
import { ServerProcess } from '#ternmq/test/harness/server-process.ts'
import { testFolder } from '#ternmq/test/harness/test-end.ts'

const PYTHON_SDK = 'mcp==2.4.1'
const INSPECTOR = '@modelcontextprotocol/inspector@2.12.0'

const pathOf = (name) => fileURLToPath(new URL(name, import.meta.url))
const cleanups = []
const end = { after: (cleanup) => cleanups.unshift(cleanup) }
const dir = testFolder(end)

await runSuite('mcp', async (report) => {
  const { namesrv, secret, stop, user } = await startScene({ size: 'small' })
  end.after(stop)
  const words = ['mcp', '-n', namesrv, '--allow-changes']
  const target = {
    url: await new ServerProcess(end, [...words, '--port', '0']).printed(/http:\S+/),
    args: [pathOf('../../dist/program/main.js'), ...words],
    env: { TERNMQ_ACCESS_KEY: user, TERNMQ_SECRET_KEY: secret },
    authorization: `Basic ${btoa(`${user}:${secret}`)}`,
  }
  await report.check('Python SDK', () => checkPython(target))
  if (Number.parseInt(process.versions.node, 10) >= 22)
    await report.check('Inspector', () => checkInspector(target))
  else report.skip('Inspector', 'requires Node.js 22.19')
})
for (const cleanup of cleanups) await cleanup()

async function run(command, args, env = {}) {
  const options = { cwd: dir, env: { ...process.env, ...env }, timeout: 300_000 }
  return (await promisify(execFile)(command, args, options)).stdout
}

async function checkPython({ args, env, url }) {
  await run('python3', ['-m', 'venv', 'venv'])
  await run(join(dir, 'venv/bin/pip'), ['install', '--quiet', PYTHON_SDK])
  const words = [pathOf('python-agent.py'), url, process.execPath, ...args]
  return run(join(dir, 'venv/bin/python'), words, env)
}

async function checkInspector({ args, authorization, env, url }) {
  await run('npm', ['install', '--prefix', dir, '--no-audit', '--no-fund', INSPECTOR])
  const mcpServers = {
    stdio: { command: process.execPath, args, env },
    HTTP: { type: 'http', url, headers: { authorization } },
  }
  writeFileSync(join(dir, 'servers.json'), JSON.stringify({ mcpServers }))
  for (const name of Object.keys(mcpServers)) {
    const inspect = async (...words) => {
      const all = ['--cli', '--config', 'servers.json', '--server', name, '--method', ...words]
      return JSON.parse(await run(join(dir, 'node_modules/.bin/mcp-inspector'), all, { HOME: dir }))
    }
    // --strict fails for a schema that some models cannot use
    const { tools } = await inspect('tools/list', '--strict')
    const result = await inspect(
      'tools/call',
      '--tool-name',
      'dlq_list',
      '--tool-arg',
      'group=ledger',
      'max=2',
    )
    assert.equal(result.structuredContent.rows.length, 2)
    assert.ok(tools.some((tool) => tool.name === 'dlq_list'))
  }
}
