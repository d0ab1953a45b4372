import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { MACHINES } from '#ternmq/protocol/catalogue/machines.ts'
import { eventually } from '../../../harness/eventually.ts'
import type { Lab } from '../../lab.ts'
import { assertLinearizable } from '../checker.ts'
import { DefaultLoad, STEADY } from '../default-load.ts'
import { Loops } from '../loops.ts'
import { PATIENCE_MS } from '../patience.ts'
import type { Plan } from '../scenario.ts'
import { SequenceAudit } from '../sequence-audit.ts'
import { LOAD, SequenceLoad } from '../sequence-load.ts'
import { Changes } from './changes.ts'
import { createEverywhere, REST_MS, startAmqp, startKafka, startOfficial } from './clients.ts'
import { GROUP_NAMES, Machines } from './machines.ts'
import { MoveFaults } from './move-faults.ts'
import { ROOT } from './supervisor.ts'

/** Replaces the third machine again and again, under faults and the load of four protocols. The last one is dead. */
export async function replaceMachines(lab: Lab, plan: Plan): Promise<void> {
  const { replacementCount, seed } = plan
  const machines = await Machines.start(lab, plan)
  for (const topic of [LOAD, STEADY]) await createEverywhere(machines, topic)
  const loops = new Loops(lab.cleanup)
  const amqp = await startAmqp(machines, loops, seed)
  const [kafka, java, grpc] = await Promise.all([
    startKafka(lab, machines),
    startOfficial(lab, machines, { language: 'java', topic: LOAD.topic, mode: 'default' }),
    startOfficial(lab, machines, { language: 'grpc', topic: STEADY.topic, mode: 'default' }),
  ])
  const sequences = new SequenceLoad(loops, [java], GROUP_NAMES, REST_MS)
  const steady = new DefaultLoad(lab, [grpc], 2 * REST_MS)
  const changes = new Changes(machines, new SeededRandom(`${seed} changes`))
  await changes.start(loops)

  await lab.check('each operation ends, and the clients continue', async () => {
    const faults = new MoveFaults(lab.cleanup, machines, plan)
    for (let round = 0; round <= replacementCount; round++) {
      await replaceLast(machines, faults, plan, round === replacementCount)
      await Promise.all([
        sequences.untilAcked(10),
        steady.untilAcked(10),
        kafka.progress(),
        amqp.untilAcked(1),
        changes.untilConfirmed(),
      ])
    }
    return `${replacementCount} running machines and a dead one replaced, ${faults.summary}`
  })
  await lab.check(`AMQP: ${amqp.promise}`, () => amqp.audit(loops))
  await lab.check('gRPC: the consumer gets each acknowledged message', () => steady.finish({ mayFail: true }))
  await lab.check('Kafka: each record is stored and copied once, in order', () => kafka.audit())
  const audit = new SequenceAudit(sequences)
  await lab.check('Java: no message is lost', () => audit.checkStored(machines.namesrv, ROOT))
  await lab.check('Java: queues keep the order', async () => audit.checkOrder())
  await lab.check('Java: the consumer gets what is stored', async () => {
    await java.untilReceived([...sequences.history.acked.values()].map(({ sequence }) => sequence))
    return audit.checkReceived(java)
  })
  await Promise.all([java.stop(), grpc.stop()])
  await lab.check('no confirmed grant is lost', () => changes.checkMembers())
  await lab.check('the history is linearizable', () =>
    assertLinearizable(lab, [...changes.operations, ...audit.appends]),
  )
  await lab.check('Porcupine rejects a falsified history', () => changes.checkFalsified(lab))
  await lab.check('all copies of the catalogue are equal', () => compareCopies(machines))
}

async function replaceLast(
  machines: Machines,
  faults: MoveFaults,
  { network }: Plan,
  isDead: boolean,
): Promise<void> {
  const old = machines.all.at(-1) ?? assert.fail('there is no machine')
  if (isDead) {
    network.unplug(old.machine)
    await old.kill()
  }
  const next = await machines.join()
  await faults.during(`cluster drain-machine ${old.name} --rate 100KiB`)
  for (const group of GROUP_NAMES) {
    const names = machines.membersOf(group).map((address) => machines.find(address).name)
    assert.deepEqual(names.sort(), [...machines.lasting, next].map(({ name }) => name).sort())
  }
  if (!isDead) await old.stop()
  await machines.insist(`cluster forget-machine ${old.name} --if-exists --yes`)
  await faults.during('cluster balance')
}

/** Stops the cluster, and compares the files of all members. */
async function compareCopies(machines: Machines): Promise<string> {
  const { catalogue } = machines
  const addresses = GROUP_NAMES.flatMap((group) => machines.membersOf(group))
  const checkApplied = async (): Promise<void> => {
    assert.ok(await machines.refresh(), 'the keeper does not respond')
    for (const address of addresses)
      assert.equal((await machines.statusAt(address))?.applied, catalogue.position.revision, address)
  }
  await eventually(checkApplied, { what: 'the last revision', withinMs: PATIENCE_MS })
  const left = [...catalogue.all(MACHINES)].map(([name]) => machines.find(name))
  await Promise.all(left.map((each) => each.stop()))
  const copies = left.flatMap(({ store }) =>
    readdirSync(store)
      .filter((name) => name.startsWith('shard-'))
      .map(
        (name): unknown[] =>
          JSON.parse(readFileSync(join(store, name, 'config/catalogue.json'), 'utf8')).entries,
      ),
  )
  assert.equal(copies.length, addresses.length)
  for (const copy of copies) assert.deepEqual(copy, copies[0])
  return `${copies.length} copies of ${copies[0]?.length} entries at revision ${catalogue.position.revision}`
}
