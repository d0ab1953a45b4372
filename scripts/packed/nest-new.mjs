import assert from 'node:assert/strict'
import { cpSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '#ternmq/test/harness/eventually.ts'
import { ServerProcess } from '#ternmq/test/harness/server-process.ts'
import { startInstalled } from './first-message.mjs'
import { install, runIn } from './run.mjs'

/** Packages of a new project that neither its build nor its tests use. */
const UNUSED = /lint|prettier|coverage|^globals$|^ts-loader$|^@nestjs\/mau$/

/**
 * Creates an application with the NestJS CLI of a project, adds fixtures/nest, and builds, tests and starts it.
 * The application keeps the scripts and the settings for TypeScript and the test runner that the CLI has written.
 * @param flags of `nest new`
 */
export async function checkNewNestProject({ cwd: parent, t, tarball }, flags) {
  await runIn(parent, ['nest', 'new', 'shop', '--skip-git', '--skip-install', '-p', 'npm', ...flags])
  const cwd = join(parent, 'shop')
  await installApplication(cwd, tarball)
  addOrders(cwd)
  await runIn(cwd, ['npm', 'run', 'build'])

  const broker = await startInstalled(t, cwd)
  const environment = { NAMESRV_ADDR: broker.namesrv, PORT: String(broker.ports.spare), NO_COLOR: '1' }
  await runIn(cwd, ['ternmq', 'topic', 'create', 'orders'], environment)
  for (const script of ['test', 'test:e2e']) {
    const output = await runIn(
      cwd,
      ['npm', 'run', script, '--', '--maxWorkers=1', '--testTimeout=60000'],
      environment,
    )
    // the test of the CLI, and the added one
    assert.match(output, /Tests:? +2 passed/)
  }

  const application = new ServerProcess(t, [], { cwd, environment, main: 'dist/main.js' })
  await application.printed(/successfully started/)
  const orders = `http://127.0.0.1:${environment.PORT}/orders`
  assert.equal((await eventually(() => fetch(`${orders}/7`, { method: 'POST' }))).status, 201)
  await eventually(async () => assert.deepEqual(await (await fetch(orders)).json(), ['7']))
}

async function installApplication(cwd, tarball) {
  const file = join(cwd, 'package.json')
  const manifest = JSON.parse(readFileSync(file, 'utf8'))
  const used = Object.entries(manifest.devDependencies).filter(([name]) => !UNUSED.test(name))
  writeFileSync(file, JSON.stringify({ ...manifest, devDependencies: Object.fromEntries(used) }))
  // the application needs the CLI and TernMQ too
  renameSync(join(cwd, '../node_modules'), join(cwd, 'node_modules'))
  await install(cwd, [tarball, `@nestjs/microservices@${manifest.dependencies['@nestjs/core']}`])
}

function addOrders(cwd) {
  cpSync(new URL('fixtures/nest', import.meta.url), cwd, { recursive: true })
  const edit = (name, change) => writeFileSync(join(cwd, name), change(readFileSync(join(cwd, name), 'utf8')))
  edit('src/app.module.ts', (text) =>
    text
      .replace('imports: []', 'imports: [OrdersModule]')
      .replace(/^import .*app\.service(.*)$/m, "$&\nimport { OrdersModule } from './orders.module$1"),
  )
  edit('src/main.ts', (text) => text.replace('?? 3000', "$&, '127.0.0.1'"))
}
