import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync, statSync, writeFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { connect as connectTls } from 'node:tls'
import { pathToFileURL } from 'node:url'
import { createTestBroker } from 'ternmq/testing'
import { endpointOf } from '#ternmq/base/written/address.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { type GroupBroker, groupOf } from '../../harness/broker-group.ts'
import { until } from '../../harness/eventually.ts'
import { freePorts } from '../../harness/free-ports.ts'
import { FREE_PORTS, ServerProcess } from '../../harness/server-process.ts'
import { TestCli } from '../../harness/test-cli.ts'
import { testFolder } from '../../harness/test-end.ts'
import { TestSystem } from '../../harness/test-system.ts'

/** The preface of an HTTP/2 client, and an empty SETTINGS frame. */
const PREFACE = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0', 'latin1')
const SETTINGS = 4

/** Logs at SIGUSR2 which of the modules for gRPC the process has loaded. */
const PROBE = `let count = 0
process.on('SIGUSR2', () => {
  const modules = ['http2', 'tls'].filter((name) => process.moduleLoadList.includes('NativeModule ' + name))
  console.log(JSON.stringify({ msg: 'modules ' + ++count, modules }))
})`

/** Resolves when a server at this address has begun to speak HTTP/2. */
async function greeted(t: TestContext, address: unknown, security: 'plain' | 'tls' = 'plain'): Promise<void> {
  const to = endpointOf(String(address))
  const socket = security === 'tls' ? connectTls({ ...to, rejectUnauthorized: false }) : connect(to)
  t.after(() => socket.destroy())
  socket.write(PREFACE)
  const [first] = await Promise.race([once(socket, 'data'), once(socket, 'close')])
  socket.destroy()
  assert.equal(first[3], SETTINGS)
}

describe('the port for gRPC of a process', () => {
  it('loads TLS for the first client and never node:http2, and keeps its certificate private', {
    skip: process.platform === 'win32',
  }, async (t) => {
    const [dir, store] = [testFolder(t), testFolder(t)]
    writeFileSync(join(dir, 'probe.mjs'), PROBE)
    const nodeArgs = ['--import', pathToFileURL(join(dir, 'probe.mjs')).href]
    const server = new ServerProcess(t, ['start', ...FREE_PORTS, '--store-path-root-dir', store], {
      nodeArgs,
    })
    const { clients, grpcEndpoints } = await server.logged('ready')
    const cli = new TestCli({ namesrv: String(clients).replace('NAMESRV_ADDR=', '') })
    await cli.run('message', 'send', 'orders', 'one')
    server.signal('SIGUSR2')
    assert.deepEqual((await server.logged('modules 1')).modules, [])
    await greeted(t, grpcEndpoints, 'tls')
    server.signal('SIGUSR2')
    assert.deepEqual((await server.logged('modules 2')).modules, ['tls'])
    assert.equal((await server.stop('SIGTERM')).code, 0)
    assert.equal(statSync(join(store, 'tls/self-signed.pem')).mode & 0o777, 0o600)
    const check = await cli.run('store', 'check', store)
    assert.equal(check.exitCode, 0, check.out + check.error)
  })

  it('has its code in a bundle of its own', () => {
    const hasGateway = (file: string): boolean =>
      /\bclass GrpcGateway\b|\bGrpcGateway ?= ?class\b/.test(
        readFileSync(new URL(`../../../${file}.cjs`, import.meta.url), 'latin1'),
      )
    const files = [
      'program/cli',
      'program/server',
      'program/grpc',
      'entry-points/broker',
      'entry-points/grpc',
    ]
    assert.deepEqual(files.filter(hasGateway), ['program/grpc', 'entry-points/grpc'])
  })

  it('is named for each shard, and a shard starts without it if it is optional and in use [sweep]', async (t) => {
    const { http: taken } = await freePorts()
    const other = createServer().listen(taken, '127.0.0.1')
    t.after(() => other.close())
    await once(other, 'listening')
    const flags = ['start', ...FREE_PORTS, '--shards', '2', '--grpc-server-port', String(taken)]
    const start = (...more: string[]): ServerProcess =>
      new ServerProcess(t, [...flags, '--store-path-root-dir', testFolder(t), ...more])
    const server = start('--grpc-server-mode', 'optional')
    const { grpcEndpoints } = await server.logged('ready', 'namesrv')
    assert.match(
      server.stdout,
      /"brokerName":"broker-a-0".*gRPC is off, so 5.x clients cannot connect: port \d+ on 127.0.0.1 is in use/,
    )
    await greeted(t, grpcEndpoints)
    assert.equal((await server.stop('SIGTERM')).code, 0)
    const { code, stderr } = await start().ended
    assert.equal(code, 1)
    assert.match(stderr, /is in use, but gRPC needs it.*--grpc-server-port/)
  })

  it('stays the same when a slave becomes the master [sweep]', async (t) => {
    const test = await TestSystem.start(t)
    const [, slave] = (await groupOf(t, test, 2)) as [GroupBroker, GroupBroker]
    await slave.start({ grpcServerPort: '0' })
    const address = `127.0.0.1:${slave.system?.listeners?.port('grpc').advertised?.port}`
    await greeted(t, address)
    const promote = { code: RequestCode.TERN_PROMOTE_SLAVE, extFields: { isForced: 'true' } }
    await (await test.client()).admin.ask(slave.address, promote)
    await until(() => slave.system?.isReady === true && slave.system.broker?.role.isSlave === false)
    await greeted(t, address)
  })
})

it('a test broker serves gRPC if it is asked to, also after a restart [sweep]', async (t) => {
  const [plain, broker] = [await createTestBroker(), await createTestBroker({ grpc: true })]
  t.after(() => Promise.all([plain.close(), broker.close()]))
  assert.equal(plain.grpcEndpoints, '')
  const { grpcEndpoints } = broker
  await greeted(t, grpcEndpoints, 'tls')
  await broker.stop()
  await broker.start()
  await greeted(t, grpcEndpoints)
})
