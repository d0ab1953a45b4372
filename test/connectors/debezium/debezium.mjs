// Debezium Server reads the changes of a table in PostgreSQL.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { runToEnd } from '../../interop/runner/processes.mjs'
import { deliveryChecks } from '../runner/checks.mjs'
import { postgresNeeds, startPostgres } from '../runner/databases.mjs'
import { copySettings } from '../runner/files.mjs'
import { Flow } from '../runner/flow.mjs'
import { jvmOptions, libOf } from '../runner/java.mjs'
import { CREATE_ORDERS, changeOf, changeSource } from '../runner/samples.mjs'
import { Service } from '../runner/service.mjs'

const VERSION = '2.7.3.Final'
const TOPIC = 'shop-public-orders'

/** How long the sink must send nothing to count as stuck. */
const STUCK_MS = 10_000

const SET_UP = `${CREATE_ORDERS}
ALTER TABLE orders REPLICA IDENTITY FULL;
CREATE ROLE debezium LOGIN REPLICATION PASSWORD 'change-me';
GRANT SELECT ON orders TO debezium;
CREATE PUBLICATION dbz_publication FOR TABLE orders;`

export const debezium = {
  title: `Debezium Server ${VERSION} reads PostgreSQL`,
  needs: ['java', 'mvn', 'tar', ...postgresNeeds],
  broker: { topics: [TOPIC], user: 'debezium', rights: { [`Topic:${TOPIC}`]: 'Pub' } },
  async checks({ broker, dir }) {
    const execute = await startPostgres(dir)
    await execute(SET_UP)
    const service = await install(dir, broker)
    await service.start()
    const produce = changeSource(execute)
    const flow = new Flow({ broker, service, topic: TOPIC, produce, itemsOf, isOrdered: true })
    const afterOutage = async () => {
      await expectStuck(flow)
      await service.kill()
      await service.start()
    }
    return deliveryChecks({ broker, service, flow, brokerMissed: /Failed to send record/, afterOutage })
  },
}

async function install(dir, broker) {
  const archive = join(libOf('debezium'), `debezium-server-dist-${VERSION}.tar.gz`)
  await runToEnd({
    name: 'tar',
    command: 'tar',
    args: ['xzf', archive, '-C', dir, '--exclude=debezium-server/connectors'],
    logFile: join(dir, 'tar.log'),
    limitMs: 180_000,
  })
  const cwd = join(dir, 'debezium-server')
  await copySettings('debezium/application.properties', join(cwd, 'conf/application.properties'), broker)
  const env = { JAVA_OPTS: jvmOptions(dir).join(' ') }
  const ready = /Processing messages/
  return new Service({ name: 'debezium', command: './run.sh', args: [], env, cwd, dir, ready })
}

function itemsOf({ text, keys, tag }) {
  const { before, after, op } = JSON.parse(text)
  const change = changeOf(before, after)
  const expected = { keys: [`{"id":${change.key}}`], tag: undefined, op: before ? (after ? 'u' : 'd') : 'c' }
  assert.deepEqual({ keys, tag, op }, expected)
  return [change]
}

/** The limit that docs/clients/connectors.md states: after a failed send, Debezium is healthy and sends nothing. */
async function expectStuck(flow) {
  const { length } = await flow.stored()
  await pause(STUCK_MS)
  assert.equal((await flow.stored()).length, length, 'Debezium continued by itself')
  const health = await fetch('http://127.0.0.1:8080/q/health')
  assert.equal((await health.json()).status, 'UP')
}
