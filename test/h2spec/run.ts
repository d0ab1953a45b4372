// `npm run test:faults -- h2spec`: runs all cases of h2spec, also the strict ones, against the port for gRPC.
// Requires Go and its registry.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { endpointOf } from '#ternmq/base/written/address.ts'
import { runSuite } from '../harness/report.ts'
import { runTool } from '../harness/run-tool.ts'
import { FREE_PORTS, ServerProcess } from '../harness/server-process.ts'
import { testFolder } from '../harness/test-end.ts'

const TRANSPORTS = { plain: [], TLS: ['--tls', '--insecure'] }

await runSuite('h2spec', (report) =>
  report.check('the broker logs no error', async (t) => {
    const program = join(testFolder(t), 'h2spec')
    await runTool('go', ['build', '-o', program, 'github.com/summerwind/h2spec/cmd/h2spec'], 'test/h2spec')
    const server = new ServerProcess(t, ['start', ...FREE_PORTS, '--store-path-root-dir', testFolder(t)])
    const { port } = endpointOf(String((await server.logged('ready')).grpcEndpoints))
    const args = ['--strict', '--timeout', '10', '--host', '127.0.0.1', '--port', String(port)]
    for (const [name, flags] of Object.entries(TRANSPORTS))
      await report.check(name, async () => {
        const printed = await runTool(program, [...args, ...flags], '.')
        const [summary] = /^(\d{3}) tests, \1 passed, 0 skipped, 0 failed$/m.exec(printed) ?? []
        assert.ok(summary, printed)
        return `${Number.parseInt(summary, 10)} cases`
      })
    const { code, stderr, stdout } = await server.stop('SIGTERM')
    assert.deepEqual([code, stderr], [0, ''])
    assert.doesNotMatch(stdout, /has failed|sent an invalid request/)
  }),
)
