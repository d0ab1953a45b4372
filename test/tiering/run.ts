import assert from 'node:assert/strict'
import { parseArgs } from 'node:util'
import { expectExit, print, type Report, runSuite } from '../harness/report.ts'
import { Ending } from '../harness/test-end.ts'
import { backlogChecks } from './backlog-checks.ts'
import { brokerChecks } from './broker-checks.ts'
import { clientChecks } from './client-checks.ts'
import { buildClients } from './java-clients.ts'
import { killChecks } from './kill-checks.ts'
import { installS3Server, S3_KINDS, type S3Kind, S3Server } from './s3-server.ts'

const SUITES = [clientChecks, brokerChecks, backlogChecks, killChecks]

const HELP = `npm run test:tiering -- [options]
Tests tiered storage with real S3 servers on loopback.
  --servers A,B  of ${S3_KINDS.join(', ')}. Default: versitygw
  --only TEXT    only the checks whose names contain the text
  --full         a backlog of 20 disks for each protocol, instead of 8 for all together
  --kills N      also kills brokers so many times. Default: 0
  --install      only installs the servers and clients`

const { values } = parseArgs({
  options: {
    servers: { type: 'string', default: 'versitygw' },
    only: { type: 'string', default: '' },
    full: { type: 'boolean', default: false },
    kills: { type: 'string', default: '0' },
    install: { type: 'boolean' },
    help: { type: 'boolean' },
  },
})
const kinds = values.servers
  .split(',')
  .map((name) => S3_KINDS.find((kind) => kind === name) ?? assert.fail(`unknown server ${name}\n${HELP}`))
assert.match(values.kills, /^\d+$/, `--kills must be a number, got ${values.kills}`)
const sizes = { isFull: values.full, kills: Number(values.kills) }

async function checkWith(kind: S3Kind, report: Report): Promise<void> {
  const ending = new Ending()
  try {
    const server = await S3Server.start(ending, kind)
    for (const [name, check] of SUITES.flatMap((suite) => Object.entries(suite(server, sizes, ending))))
      if (name.includes(values.only)) await report.check(`${kind}: ${name}`, check)
  } finally {
    await ending.run()
  }
}

if (values.help) print(HELP)
else if (values.install) {
  for (const kind of kinds) print(await installS3Server(kind))
  await buildClients()
} else {
  await runSuite('tiering', async (report) => {
    for (const kind of kinds) await checkWith(kind, report)
  })
  expectExit()
}
