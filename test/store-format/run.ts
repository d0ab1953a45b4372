// Writes the store of a release twice, as left by kill -9 and by a clean stop, and a list of its
// expected contents:
//     node dist/test/store-format/run.js <checkout, built> <folder>
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { flagsOf } from '../harness/broker-process.ts'
import { Ending, testFolder } from '../harness/test-end.ts'
import { changedSettings, cluster, keyValues, settings } from './cluster.ts'
import { type Ledger, ledgerText } from './ledger.ts'
import { ReleasedProgram, ROOT } from './released-program.ts'
import { packStore } from './store-archive.ts'
import { committedOffsets, writeFilter, writeOrdered, writeReset, writeRetries } from './write-groups.ts'
import { writeArchive, writeDeletedTopic, writeKeyed, writeOrders } from './write-messages.ts'
import { writeDelayed, writeTransactions } from './write-pending.ts'
import { writePops, writePopsInOrder } from './write-pops.ts'
import { type ClientLibrary, Writing } from './writing.ts'

const [checkout, folder] = process.argv.slice(2)
if (checkout === undefined || folder === undefined) throw new Error('usage: run.js <checkout> <folder>')
// 57d6243 and others have their entry points in dist/faces
const entryPoints =
  ['dist/entry-points', 'dist/faces'].find((name) => existsSync(resolve(checkout, name))) ?? ''
const library: ClientLibrary = await import(pathToFileURL(resolve(checkout, entryPoints, 'client.js')).href)
const ending = new Ending()
const dir = testFolder(ending)
const store = join(dir, 'store')

/**
 * Creates topics, groups, users and settings. The program is stopped and started again afterwards,
 * so it must load them.
 */
async function setUp(program: ReleasedProgram): Promise<void> {
  for (const [name, value] of Object.entries(changedSettings)) await program.run('broker', 'set', name, value)
  for (const { namespace, key, value } of keyValues)
    await program.run('namesrv', 'put', namespace, key, value)
  // In commit 57d6243, `apply` refuses to create topics with attributes. They are created here, so
  // `apply` has nothing to change.
  for (const [topic, wanted] of Object.entries(cluster.topics)) {
    const { readQueues, writeQueues, perm = 6, order = false, attributes = {} } = wanted
    const changes = Object.entries(attributes).map(([name, value]) => `+${name}=${value}`)
    const options = { readQueues, writeQueues, perm, order, attributes: changes.join(',') }
    await program.run('topic', 'create', topic, ...flagsOf(options))
  }
  const file = join(dir, 'cluster.json')
  writeFileSync(file, JSON.stringify(cluster))
  await program.run('apply', file)
  await program.run('group', 'mode', 'workers', 'jobs', 'POP')
  await program.run('group', 'readable', 'pricing', 'archive', '--readable', 'false')
}

async function write(writing: Writing): Promise<Omit<Ledger, 'writtenMs'>> {
  await writeOrders(writing)
  await writeKeyed(writing)
  await writeRetries(writing)
  await writeFilter(writing)
  await writeReset(writing)
  const transactions = await writeTransactions(writing)
  await writeDelayed(writing)
  await writePops(writing)
  const poppedInOrder = await writePopsInOrder(writing)
  await writeOrdered(writing)
  // a message that no group has consumed
  await writing.send({ topic: 'orders', body: 'a late order', keys: 'late' }, { queueIndex: 2 })
  const { delayed, messages, popped, retries } = writing
  return {
    settings,
    changedSettings,
    cluster,
    keyValues,
    messages,
    delayed,
    retries,
    popped,
    poppedInOrder,
    offsets: await committedOffsets(writing.client, Object.keys(cluster.groups), Object.keys(cluster.topics)),
    offsetChanges: [{ kind: 'reset', group: 'auditors', topic: 'orders' }],
    transactions,
  }
}

async function main(checkoutDir: string, target: string): Promise<void> {
  const first = await ReleasedProgram.start(ending, checkoutDir, store, settings)
  const client = await library.connect({ namesrv: first.namesrv, ...ROOT })
  const early = new Writing(first, library, client)
  await writeArchive(early)
  await writeDeletedTopic(early)
  await setUp(first)
  await client.close()
  await first.end('SIGTERM')

  // the log contains records with and without a CRC over the whole record
  const checked = { ...settings, enabledAppendPropCRC: 'true' }
  const second = await ReleasedProgram.start(ending, checkoutDir, store, checked)
  const writing = new Writing(second, library, await library.connect({ namesrv: second.namesrv, ...ROOT }))
  writing.messages.push(...early.messages)
  const found = await write(writing)
  await second.end('SIGKILL')
  mkdirSync(target, { recursive: true })
  writeFileSync(join(target, 'killed.tar.gz'), packStore(store))
  writeFileSync(join(target, 'ledger.json'), ledgerText({ writtenMs: Date.now(), ...found }))

  const third = await ReleasedProgram.start(ending, checkoutDir, store, settings)
  await third.end('SIGTERM')
  writeFileSync(join(target, 'stopped.tar.gz'), packStore(store))
}

try {
  await main(resolve(checkout), resolve(folder))
} finally {
  await ending.run()
}
// consumers of the killed program would keep trying to reconnect
process.exit()
