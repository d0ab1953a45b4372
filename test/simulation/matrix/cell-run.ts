import assert from 'node:assert/strict'
import type { Logger } from '#ternmq/base/host.ts'
import type { TableSnapshotPosition } from '#ternmq/broker/tables/tier/tier-state.ts'
import { SlaveReplication } from '#ternmq/cluster/master-slave/slave-replication.ts'
import { QUEUES_TOPIC } from '#ternmq/protocol/model/names.ts'
import { ROLE_FILE } from '#ternmq/server/config/stored-role.ts'
import { ENTRY_CHECKSUMS_FOLDER } from '#ternmq/store/files/entry-checksums.ts'
import { differenceOf, LOG_FOLDER, logDifferenceOf } from '../cluster/replica-state.ts'
import type { ServerMachine } from '../cluster/server-machine.ts'
import { contentOf, inflict, pathsIn, usedBytesOf } from '../machine/file-faults.ts'
import { engineStateOf } from '../queues/engine-state.ts'
import { type Cell, ROLES, type Role } from './cells.ts'
import { unlistedFile } from './entry-groups.ts'
import { KafkaData } from './kafka-data.ts'
import { checkQueues } from './queue-data.ts'
import { Replicas } from './replicas.ts'
import { ROUNDS, RocketmqCheck } from './rocketmq-data.ts'
import { SEGMENT_FILES } from './sorted-data.ts'
import { LEADER } from './store-images.ts'
import { tablesOf, userOf } from './table-data.ts'

/** The values of tables that the clients of a cell, or the time, change. All others must stay. */
const CHANGING =
  /^(delayOffset|transaction\w+|producerIds|queueHolders)\.json|^tierClaim\.json.*(owners|epoch|count)|^consumerOffset\.json.*@(resumed|popped|CID_)/

/** A comparison of replicas costs more CPU time than seconds of their work. */
const COMPARE_MS = 2500

/** A Raft member that starts this much earlier mostly wins the first election. */
const HEAD_START_MS = 500

/**
 * Starts the replicas with the damage of a cell, lets the damaged one lead, and uses all data.
 * @throws an error if anything is lost, repeated or left unrepaired
 */
export async function runCell(cell: Cell, log: Logger): Promise<void> {
  const { damage, ending, images, logDamage, name, role } = cell
  const replicas = new Replicas(images.shape, {
    seed: name,
    log,
    disks: images[ending],
    objects: images.objects?.[ending],
  })
  const { machines } = replicas
  const damaged = machines[ROLES[role].index] as ServerMachine
  for (const each of [damage, logDamage]) if (each) inflict(damaged.disk, each)
  await replicas.startNamesrv()
  // its settings promote this slave, and a strict one would abort the open transactions
  if (losesRole(cell, 'slave')) damaged.configure({ strictReplication: 'false' })
  damaged.start()
  if (role === 'slave') await failOver(replicas, damaged)
  else if (images.shape === 'group') await replicas.clock.advance(HEAD_START_MS)
  for (const machine of machines) if (machine !== damaged) machine.start()
  if (losesRole(cell, 'master')) await promoteSlave(replicas)
  await replicas.handTo(damaged)

  const client = await replicas.finish('the login', replicas.connect(userOf(ROUNDS.length - 1)))
  const check = new RocketmqCheck(client, replicas)
  check.consume()
  await replicas.finish('sending', check.send())
  await replicas.finish('the check of Kafka', new KafkaData(replicas).check(images.producers))
  await replicas.until(() => check.missing ?? replicas.problem)
  await checkQueues(replicas)

  await replicas.finish('scrubbing', Promise.resolve(damaged.system?.broker?.store.scrubber.runPass()))
  await replicas.until(
    () =>
      check.missing ??
      replicas.problem ??
      tierProblemOf(damaged) ??
      damageLeft(cell, damaged) ??
      differenceOf(machines.map(tablesOf)) ??
      // entries and records in a bucket cannot be read at once, and all replicas share them
      (images.objects ? undefined : differenceOf(machines.map(queuesOf))) ??
      differenceOf(machines.map(engineStateOf)) ??
      logDifferenceOf(machines, images.objects ? Math.max(...machines.map(logStartOf)) : 0),
    COMPARE_MS,
  )
  await replicas.finish('the search by key', check.findByKey())
  checkKept(cell, damaged)
}

function logStartOf({ system }: ServerMachine): number {
  return system?.broker?.store.log.minOffset ?? 0
}

function tierProblemOf({ system }: ServerMachine): string | undefined {
  const status = system?.broker?.tiering?.status()
  return status && status.role !== 'owner'
    ? `I58: the leader does not own the bucket: ${status.problem}`
    : undefined
}

/** The slave is promoted while its master is down. If it refuses, the master returns for a planned change. */
async function failOver(replicas: Replicas, slave: ServerMachine): Promise<void> {
  await replicas.until(() => (slave.system ? undefined : 'the slave does not start'))
  if ((await promoteOnEvidence(replicas, slave)) !== undefined) return
  replicas.machines[LEADER]?.configure({ brokerRole: 'SLAVE', brokerId: '2' })
  await replicas.clock.advance(100)
}

/** A strict slave refuses after each start, which would hide whether it notices its damage. So that rule is off here. */
function promoteOnEvidence(replicas: Replicas, slave: ServerMachine): Promise<string | undefined> {
  const replication = slave.system?.broker?.replication
  if (replication instanceof SlaveReplication)
    Object.defineProperty(replication, 'hasCaughtUp' satisfies keyof SlaveReplication, { value: true })
  return replicas.promote(slave, false)
}

/** Operators delete the stored role to return to that of the settings. The brokers have exchanged theirs. */
function losesRole({ damage, file, role }: Cell, lost: Role): boolean {
  return role === lost && file === ROLE_FILE && damage?.fault === 'deleted'
}

async function promoteSlave(replicas: Replicas): Promise<void> {
  await replicas.until(() =>
    replicas.machines.every(({ system }) => system?.broker?.role.isSlave) ? undefined : 'not all are slaves',
  )
  const slave = replicas.machines[ROLES.slave.index] as ServerMachine
  assert.equal(await promoteOnEvidence(replicas, slave), undefined)
}

/** See `TableSnapshotPosition`. */
function cutIn(lines: readonly string[]): TableSnapshotPosition {
  const numberOf = (field: string): number =>
    Number(
      lines.find((line) => line.startsWith(`tierClaim.json/entries/claim/value/${field} =`))?.split('=')[1] ??
        0,
    )
  return { epoch: numberOf('epoch'), count: numberOf('count') }
}

/** Equal replicas could all have taken over the damage. */
function checkKept(cell: Cell, machine: ServerMachine): void {
  const { damage, ending, images, role } = cell
  const tables = new Set(tablesOf(machine))
  // members of Kafka groups must join again if a broker cannot rule out a loss
  const mayRejoin =
    role === 'slave' || losesRole(cell, 'master') || (cell.logDamage ?? damage)?.path.startsWith(LOG_FOLDER)
  const kept = images.tables.filter((line) => !(mayRejoin && line.startsWith('kafkaGroups.json')))
  const lost = kept.find((line) => !tables.has(line) && !CHANGING.test(line))
  assert(lost === undefined, `a table has lost ${lost}`)
  // each start claims the bucket again
  const [cut, former] = [cutIn([...tables]), cutIn(kept)]
  assert((cut.epoch - former.epoch || cut.count - former.count) >= 0, 'the claim to the bucket has gone back')
  // with a bucket, log files of this age are sorted
  if (images.objects) return
  const before = images[ending][0] ?? assert.fail()
  for (const path of pathsIn(before, LOG_FOLDER).filter((each) => !SEGMENT_FILES.test(each))) {
    const old = contentOf(before, path) ?? assert.fail()
    const end = usedBytesOf(old)
    assert(
      end === 0 || contentOf(machine.disk, path)?.compare(old, 0, end, 0, end) === 0,
      `I1: ${path} has changed`,
    )
  }
}

/** Queues and the key index save their repairs with the next checkpoint. */
function damageLeft(
  { damage, ending, file, images, role }: Cell,
  machine: ServerMachine,
): string | undefined {
  if (!damage?.content || file?.rules.detectedBy === 'nothing') return undefined
  if (!contentOf(machine.disk, damage.path)?.equals(damage.content)) return undefined
  // the older version was set aside, and the state has become the same again
  if (damage.fault === 'old' && contentOf(machine.disk, `${damage.path}.rejected`)?.equals(damage.content))
    return undefined
  if (file !== ENTRY_CHECKSUMS_FOLDER) return 'I26: the file is still damaged'
  const path = unlistedFile(machine, images[ending][ROLES[role].index] ?? assert.fail())
  return path && `I26: ${path} has no checksum`
}

/** The entries of all queues but the engine's, whose dead records each replica drops at its own time. */
function queuesOf({ system }: ServerMachine): string[] {
  const { queues } = system?.broker?.store ?? assert.fail('a replica does not run')
  return [...queues.idEnds().keys()]
    .filter((topic) => topic !== QUEUES_TOPIC)
    .flatMap((topic) => queues.allOf(topic))
    .flatMap((queue) =>
      Array.from(
        { length: queue.maxOffset },
        (_, offset) =>
          `${queue.topic}/${queue.queueId} ${offset} ${Object.values(queue.entrySync(offset) ?? {})}`,
      ),
    )
}
